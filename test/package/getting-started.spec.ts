import { describe } from '@jest/globals';
import { gettingStartedTests } from './getting-started-suite.js';
import { NEST_11, NEST_12 } from './nest-new.js';
import { tarball } from './project.js';

describe.each([NEST_12, NEST_11])('getting started, in the project of Nest CLI $cli', (nest) => {
  gettingStartedTests(nest, (project) => project.run('npm', 'install', tarball()));
});
