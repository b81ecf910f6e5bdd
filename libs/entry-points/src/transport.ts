export {
  type PacketOptions,
  TrunklineClient,
  type TrunklineClientOptions,
  TrunklineContext,
  TrunklineServer,
  type TrunklineServerOptions,
  TrunklineTransportModule,
} from '@trunkline/nest/transport';
