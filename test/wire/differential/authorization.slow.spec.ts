import { afterAll, beforeAll } from '@jest/globals';
import { DescribeAcls } from '@trunkline/kafka-protocol';
import {
  APACHE_KAFKA_REFERENCE_VERSION,
  type ApacheKafka,
  RawClient,
  describeUnless,
  startApacheKafka,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { freePortPair } from '../../conformance/client/brokers.js';
import { AUTHORIZER, type SecuredBroker, acl, createAcls, logIn, plainUsers } from '../authorization/fixture.js';
import { MATRIX_USERS, testMatrix } from '../authorization/matrix.js';
import { ANY_ACL, SCENARIO_USERS, testScenarios } from '../authorization/scenarios.js';

const FIRST_EXTENSION_KEY = 30_000;
const skipReason = whyLeftOut('Apache Kafka', APACHE_KAFKA_REFERENCE_VERSION);

describeUnless(skipReason, 'Apache Kafka meets the expectations of the authorization tests', () => {
  let kafka: ApacheKafka;
  let broker: SecuredBroker;
  const connections: RawClient[] = [];

  beforeAll(async () => {
    const port = await freePortPair();
    const users = plainUsers([...MATRIX_USERS, ...SCENARIO_USERS]);
    const properties = {
      ...AUTHORIZER,
      'super.users': 'User:admin',
      'listener.security.protocol.map': 'CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT',
      'inter.broker.listener.name': 'PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'sasl.mechanism.controller.protocol': 'PLAIN',
      'listener.name.plaintext.plain.sasl.jaas.config': users,
      'listener.name.controller.plain.sasl.jaas.config': users,
      'connection.failed.authentication.delay.ms': '0',
    };
    kafka = await startApacheKafka({ version: APACHE_KAFKA_REFERENCE_VERSION, port, properties });
    const connect = async (listener: string) => {
      connections.push(await RawClient.connect(listener === 'client' ? port : port + 1));
      return connections.at(-1)!;
    };
    const admin = await logIn(await connect('client'), 'admin');
    let markers = 0;
    // A broker applies ACLs in order, shortly after the controller has acknowledged them.
    const settled = async () => {
      const resourceNameFilter = `marker${++markers}`;
      await createAcls(admin, [acl('marker', 'Topic:Read', resourceNameFilter)]);
      const described = () => admin.send(DescribeAcls, 3, { ...ANY_ACL, resourceNameFilter });
      await until('the ACLs are in force', async () => (await described()).resources.length > 0);
    };
    broker = { admin, connect, settled };
  }, 200_000);

  afterAll(async () => {
    for (const connection of connections) connection.close();
    await kafka?.close();
  });

  testMatrix(
    () => broker,
    1,
    ({ api }) => api.key >= FIRST_EXTENSION_KEY,
  );
  testScenarios(() => broker, 1);
});
