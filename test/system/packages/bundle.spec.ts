import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { NODE_PROCESS_V8_FLAGS } from '../../../tools/dev-cluster/launcher/node-process.js';
import { describeWith } from '../../fixtures/needs.js';

const built = join(import.meta.dirname, '../../../dist/src');

/** Runs `metad --version` after a script of the test. */
function printVersion(script: string, flags: readonly string[]) {
  const preload = ['--import', `data:text/javascript,${encodeURIComponent(script)}`];
  const args = [...flags, ...preload, join(built, 'main.js'), '--version'];
  return spawnSync(process.execPath, args, { encoding: 'utf8' });
}

it.each([
  ['with', NODE_PROCESS_V8_FLAGS],
  ['without', []],
])("a stack trace names the source files, %s a node's V8 flags", (_, flags) => {
  const trace = 'process.stdout.write = () => process.stderr.write(new Error("here").stack)';
  expect(printVersion(trace, flags).stderr).toMatch(
    /Error: here\n(.|\n)* at main \(\/.*\/src\/program\.ts:\d+:\d+\)/,
  );
});

const isBuiltByThisNode = readdirSync(join(built, 'bundled')).some((name) =>
  name.startsWith(`${process.version}-`),
);

describeWith(
  isBuiltByThisNode ? null : 'another version of Node built dist',
  'the bytecode',
  () => {
    const reportBytecode = `
    import { syncBuiltinESMExports } from 'node:module';
    import vm from 'node:vm';
    vm.Script = class extends vm.Script {
      constructor(...args) {
        super(...args);
        console.error({ true: 'rejected', false: 'accepted' }[this.cachedDataRejected] ?? 'none');
      }
    };
    syncBuiltinESMExports();`;

    it.each([
      ['accepted', NODE_PROCESS_V8_FLAGS],
      ['none', [...NODE_PROCESS_V8_FLAGS, '--no-opt']],
    ])('is %s with the flags %j', (outcome, flags) => {
      expect(printVersion(reportBytecode, flags)).toMatchObject({
        status: 0,
        stdout: expect.stringMatching(/^\d+\.\d+\.\d+\n$/),
        stderr: `${outcome}\n`,
      });
    });
  },
);
