import { expect, it } from '@jest/globals';
import { ControllerFixture } from '../../../test/fixture.js';
import { wholeDelta } from '../../index.js';

it('keeps wholeDelta working', () => {
  expect(wholeDelta(new ControllerFixture().withBrokers(1, 2).image).changedBrokers).toEqual([1, 2]);
});
