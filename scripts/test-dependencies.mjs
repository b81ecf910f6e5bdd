// Installs test/package.json into test/node_modules, unless that is done. It lists the packages that `npm test` and
// `npm start` do not need, so `npm ci` leaves them out. The commands that need them run this script first.
import { installPackages } from './install-packages.mjs';

installPackages('test');
