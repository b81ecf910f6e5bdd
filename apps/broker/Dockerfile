# Build from the root of the repository or of the installed package:
# docker build -f apps/broker/Dockerfile -t trunkline-broker .
FROM node:26-bookworm-slim AS build
WORKDIR /src
COPY . .
# Of the package's peer dependencies, the image needs only aws4fetch, for backups to S3.
RUN if [ -d libs ]; then npm ci && npm pack --pack-destination /tmp; \
  else tar -czf /tmp/trunkline-built.tgz --exclude node_modules -C / src; fi \
  && npm install --global --prefix /opt/trunkline --legacy-peer-deps /tmp/trunkline-*.tgz aws4fetch@1.0.20

FROM node:26-bookworm-slim
COPY --from=build /opt/trunkline /opt/trunkline
COPY apps/broker/deploy/healthcheck.mjs /opt/trunkline/healthcheck.mjs
# The path and the user id are those of the apache/kafka image, so its volume mounts and permissions apply.
RUN install -d -o 1000 -g 0 -m 0770 /var/lib/kafka/data
# The compile cache would be written to /tmp.
ENV PATH=/opt/trunkline/bin:$PATH \
  TRUNKLINE_IN_CONTAINER=true \
  NODE_DISABLE_COMPILE_CACHE=1
USER 1000:1000
WORKDIR /var/lib/kafka/data
VOLUME /var/lib/kafka/data
EXPOSE 9092 9644
HEALTHCHECK --interval=10s --timeout=5s --start-period=2m CMD ["node", "/opt/trunkline/healthcheck.mjs"]
ENTRYPOINT ["trunkline-broker"]
CMD ["start"]
