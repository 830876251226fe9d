import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { findNatsServer } from '../../../tools/dev-cluster/index.js';
import { composeFile } from '../../deploy/compose-file.js';
import { describeWith, missingNatsServer, missingProgram } from '../../fixtures/needs.js';

const cwd = join(import.meta.dirname, '../../..');
const run = (program: string, ...args: string[]) =>
  spawnSync(program, args, { cwd, encoding: 'utf8', env: { PATH: process.env['PATH'] } });

describeWith(missingNatsServer(), 'nats-server', () => {
  it('accepts deploy/nats/cluster.conf', () => {
    const check = run(findNatsServer(), '-t', '-c', 'deploy/nats/cluster.conf');
    expect(check).toMatchObject({ status: 0, stderr: expect.stringContaining('is valid') });
  });
});

describeWith(missingProgram('docker-compose'), 'Compose', () => {
  it('accepts docker-compose.yml, and reads the settings with which other suites run it', () => {
    const check = run('docker-compose', 'config', '--format', 'json');
    expect(check).toMatchObject({ status: 0, stderr: '' });
    const { services } = JSON.parse(check.stdout);
    for (const [name, { environment, command = null }] of Object.entries(composeFile().services)) {
      expect([services[name].environment, services[name].command]).toEqual([environment, command]);
    }
  });
});
