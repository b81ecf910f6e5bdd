// Bugs in the routing of calls. See ./index.d.mts for the format.
const ROUTER = 'libs/call-router/src/router.ts';
const ROUTERS = 'libs/broker/src/calls/call-routers.ts';
const SESSION = 'libs/broker/src/calls/call-session.ts';
const ROUTE = 'libs/kafka-client/src/calls/call-route.ts';

export const CALLS = [
  {
    name: 'a call router returns the requests of a responder that is gone',
    source: 'only after `lost` may a request have run',
    foundBy: 'calls',
    stride: 2,
    changes: [
      {
        file: ROUTER,
        find: "if (orphan.lostAtMs <= nowMs) this.#refuse(orphan, 'lost');",
        replace: "if (orphan.lostAtMs <= nowMs) this.#refuse(orphan, 'returned');",
      },
    ],
  },
  {
    name: 'a call router keeps a request that it has refused',
    source: 'a refused request never runs',
    foundBy: 'calls',
    changes: [
      {
        file: ROUTER,
        find: 'this.#end(request);\n    request.caller?.send({ kind: ',
        replace:
          "if (reason !== 'overloaded' || !request.frame) this.#end(request);\n    request.caller?.send({ kind: ",
      },
      { file: ROUTER, find: 'if (this.#isTooLate(request, nowMs)) this.#refuse', replace: 'if (false) this.#refuse' },
    ],
  },
  {
    name: "a broker drops a call router's probes",
    source: 'a running request is found again after its router has moved',
    foundBy: 'calls',
    first: 2,
    stride: 4,
    changes: [
      {
        file: SESSION,
        find: 'const { counters } = this.#routers;',
        replace: "const { counters } = this.#routers;\nif (frame.kind === 'probe') return;",
      },
    ],
  },
  {
    name: 'a broker does not tell a call router of a closed connection',
    source: 'a request whose responder dies goes to another',
    foundBy: 'test/wire/calls.slow.spec.ts',
    changes: [{ file: SESSION, find: 'route.router.disconnect(this, nowMs);', replace: '' }],
  },
  {
    name: 'a broker drops a call router without returning its queue',
    source: 'a router that stops returns its queued requests',
    foundBy: 'test/wire/calls.slow.spec.ts',
    changes: [{ file: ROUTERS, find: 'route.router.close();', replace: '' }],
  },
  {
    name: 'a call responder stays attached after it has lost its rights',
    source: 'responders are authorized again when the ACLs change',
    foundBy: 'test/wire/calls-security.slow.spec.ts',
    changes: [{ file: ROUTERS, find: 'peer.reauthorize(route);', replace: ';' }],
  },
  {
    name: 'a call link stays with a router that is cut off',
    source: 'a link notices through metadata that the leader has moved',
    foundBy: 'test/wire/calls-cluster.slow.spec.ts',
    changes: [{ file: ROUTE, find: "if (this.state === 'up') this.#timer ??=", replace: 'if (false) this.#timer ??=' }],
  },
];
