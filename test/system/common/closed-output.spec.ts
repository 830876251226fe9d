import { spawn } from 'node:child_process';
import { expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';

const logger = new URL('../../../dist/src/common/logger.js', import.meta.url);

/** Logs two lines and exits as soon as its standard input ends. */
const PROGRAM = `
  const { createLogger } = await import('${logger.href}');
  const logger = createLogger({ logLevel: 'info', node: 'n1', cluster: 'test' });
  process.stdin.resume().on('end', () => {
    logger.info('stopping');
    logger.info('stopped');
    process.exit(7);
  });`;

it('lets a process exit after the reader of its log has gone', async () => {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', PROGRAM]);
  try {
    child.stdout.destroy();
    child.stdin.end();
    expect(await eventually('the process has exited', () => child.exitCode)).toBe(7);
  } finally {
    child.kill('SIGKILL');
  }
});
