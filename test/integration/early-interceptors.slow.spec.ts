// engines/lifecycle/early-interceptors.spec.ts runs the same cases on servers.
import { memory } from '@trunkline/engine-memory';
import { earlyInterceptorCases } from './early-interceptors.js';
import { System } from './transport/system.js';

earlyInterceptorCases(new System(() => memory()));
