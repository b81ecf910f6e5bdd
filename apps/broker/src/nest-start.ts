// The entry of `nest start broker`. Arguments after `--` are those of `trunkline-broker`, and the default is `start`.
import { main } from './main.js';

if (process.argv[2]?.startsWith('-') ?? true) process.argv.splice(2, 0, 'start');
main();
