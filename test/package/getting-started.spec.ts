import { describe } from '@jest/globals';
import { NEST_11, NEST_12, gettingStartedTests } from './getting-started-suite.js';
import { tarball } from './project.js';

describe.each([NEST_12, NEST_11])('getting started, in the unchanged project of Nest CLI $cli', (nest) => {
  gettingStartedTests(nest, (project) => project.run('npm', 'install', tarball()));
});
