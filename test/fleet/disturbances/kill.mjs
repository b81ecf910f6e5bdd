/** Kills an instance of each service, and starts another. */
export function kill({ fleet }, { instance }) {
  return fleet.forEachService(async (service, instances) => {
    await instances[instance].kill();
    await fleet.start(service);
  });
}
