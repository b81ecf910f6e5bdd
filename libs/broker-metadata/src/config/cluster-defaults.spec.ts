import { expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { ControllerFixture, registration, staticConfig } from '../../test/fixture.js';
import { brokerConfigText } from './effective.js';

const MIN_ISR = 'min.insync.replicas';
const staticsOf = (voters: number, settings: Record<string, string> = {}) => ({
  ...staticConfig(settings),
  voterIds: Array.from({ length: voters }, (_, at) => nodeId(at + 1)),
});
const register = (fixture: ControllerFixture, id: number) =>
  fixture.commit(fixture.controller.registerBroker({ ...registration(id, fixture.random), heartbeats: true }));

it.each<{ name: string; voters: number; settings: Record<string, string>; minimum: string }>([
  { name: 'three voters', voters: 3, settings: {}, minimum: '2' },
  { name: 'one voter', voters: 1, settings: {}, minimum: '1' },
  { name: 'a factor of 3', voters: 3, settings: { 'default.replication.factor': '3' }, minimum: '2' },
  { name: 'a factor of 5', voters: 5, settings: { 'default.replication.factor': '5' }, minimum: '2' },
  { name: 'one voter and a factor of 3', voters: 1, settings: { 'default.replication.factor': '3' }, minimum: '1' },
  { name: 'a factor of 2', voters: 3, settings: { 'default.replication.factor': '2' }, minimum: '1' },
  { name: 'a chosen minimum', voters: 3, settings: { [MIN_ISR]: '1' }, minimum: '1' },
])('a new cluster with $name has a minimum of $minimum on every node', ({ voters, settings, minimum }) => {
  const fixture = new ControllerFixture(1, staticsOf(voters, settings));
  register(fixture, 1);
  expect(brokerConfigText(fixture.image.configs, staticsOf(5, { [MIN_ISR]: '4' }), MIN_ISR)).toBe(minimum);
});

it('a controller keeps the minimum that another one has stored', () => {
  const [first, second] = [new ControllerFixture(1, staticsOf(1)), new ControllerFixture(2, staticsOf(3))];
  register(first, 1);
  second.commit({ records: first.records, response: undefined });
  register(second, 2);
  expect(brokerConfigText(second.image.configs, staticsOf(3), MIN_ISR)).toBe('1');
});

it('a node computes no minimum of its own from the number of voters', () => {
  expect(brokerConfigText(new ControllerFixture().image.configs, staticsOf(3), MIN_ISR)).toBe('1');
});
