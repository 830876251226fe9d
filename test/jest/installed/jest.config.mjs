/**
 * Runs the suites that depend most on other libraries against the installed tarballs of the client and
 * the server. A suite then imports the installed code, but the nodes that it starts run this checkout.
 *
 *     METAD_TEST_DEPENDENCIES   `newest`, which is the default, or `oldest`
 *     METAD_TEST_RELEASE        takes the tarballs from this release, such as `0.11`
 */
import { readFileSync } from 'node:fs';
import { common, runOptions, withServers } from '../../../jest.config.mjs';

const suites = JSON.parse(readFileSync(new URL('suites.json', import.meta.url), 'utf8'));

export default {
  ...common,
  ...runOptions,
  ...withServers,
  rootDir: '../../..',
  testMatch: suites.map((path) => `<rootDir>/${path}`),
  globalSetup: '<rootDir>/test/jest/installed/global-setup.mjs',
  resolver: '<rootDir>/test/jest/installed/resolver.cjs',
  setupFiles: ['<rootDir>/test/jest/installed/removed-functions.cjs'],
};
