export {
  type PacketOptions,
  topicOf,
  TrunklineClient,
  type TrunklineClientOptions,
  TrunklineContext,
  TrunklineServer,
  type TrunklineServerOptions,
  TrunklineTransportModule,
} from '@trunkline/nest/transport';
