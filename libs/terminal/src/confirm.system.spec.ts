import { PassThrough } from 'node:stream';
import { describe, expect, it } from '@jest/globals';
import { confirm } from './confirm.js';

/** Asks for confirmation and supplies the given input, with or without a terminal. */
function asked(typed: string, isTTY = true): Promise<void> {
  const stdin = Object.assign(new PassThrough(), { isTTY });
  stdin.end(typed);
  const terminal = { stdin, stderr: new PassThrough() };
  return confirm('Remove it?', terminal as unknown as Pick<NodeJS.Process, 'stdin' | 'stderr'>);
}

describe('the confirmation of an irreversible action', () => {
  it.each(['y\n', 'Yes\n'])('treats %j as yes', (typed) =>
    expect(asked(typed)).resolves.toBeUndefined(),
  );

  it.each(['\n', 'no\n', 'yesterday\n', ''])('treats %j as no', (typed) =>
    expect(asked(typed)).rejects.toThrow('nothing was changed'),
  );

  it('stops reading the terminal after the answer, so that the process can exit', async () => {
    const stdin = Object.assign(new PassThrough(), { isTTY: true });
    stdin.write('y\n');
    const terminal = { stdin, stderr: new PassThrough() };
    await confirm('Remove it?', terminal as unknown as Pick<NodeJS.Process, 'stdin' | 'stderr'>);
    expect(stdin.isPaused()).toBe(true);
  });

  it('fails without prompting if stdin is not a terminal', () =>
    expect(asked('y\n', false)).rejects.toThrow('Remove it? Pass --yes to confirm'));
});
