// Runs after the compiler: bundles the workspace libs and the `trunkline` package.
import { bundlePackage } from './package.mjs';
import { bundleWorkspaces } from './workspaces.mjs';

await Promise.all([bundleWorkspaces(), bundlePackage()]);
