export type { PacketOptions, TrunklineServerOptions } from './server-options.js';
export type { TrunklineClientOptions } from './client-options.js';
export { TrunklineClient } from './trunkline-client.js';
export { TrunklineContext } from './trunkline-context.js';
export { TrunklineServer } from './trunkline-server.js';
export { TrunklineTransportModule } from './transport.module.js';
