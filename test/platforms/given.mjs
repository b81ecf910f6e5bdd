// The platforms that the tests may use. Only these variables name them, so that no test finds a developer's own.
import { devNull } from 'node:os';

/** @type {(...variables: string[]) => string | undefined} */
function whyUnset(...variables) {
  const unset = variables.filter((name) => !process.env[name]);
  return unset.length === 0 ? undefined : `needs ${unset.join(', ')}; see test/platforms/README.md`;
}

const DOCKER = 'TRUNKLINE_TEST_DOCKER_HOST';

export const whyNoDocker = () => whyUnset(DOCKER);
// The other two platforms get the program from the image.
export const whyNoSystemd = () => whyUnset(DOCKER, 'TRUNKLINE_TEST_SYSTEMD');
export const whyNoKubernetes = () =>
  whyUnset(DOCKER, 'TRUNKLINE_TEST_KUBECONFIG', 'TRUNKLINE_TEST_KUBE_CONTEXT', 'TRUNKLINE_TEST_KUBE_LOAD');

/**
 * The environment of every command. In it, `docker` reaches only the given engine, and `kubectl` has no context.
 *
 * @returns {Record<string, string | undefined>}
 */
export function childEnvironment() {
  const IMPLICIT =
    /^(NODE_OPTIONS|BASH_ENV|DOCKER_CONTEXT|BUILDX_BUILDER|COMPOSE_\w+|KUBERNETES_\w+|TRUNKLINE_BROKERS)$/;
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !IMPLICIT.test(name)));
  return { ...inherited, DOCKER_HOST: process.env[DOCKER], KUBECONFIG: devNull };
}
