import { Writable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { logBufferBytesMax, LogOutput } from './log-output.js';

it('buffers lines up to the limit, and reports the dropped lines when the reader resumes', async () => {
  const received: string[] = [];
  const stream = new Writable({
    write: (line, _encoding, done) => {
      received.push(String(line).trim());
      done();
    },
  });
  const output = new LogOutput(stream);
  output.onResumed = (dropped) => output.write(`dropped ${dropped}`);
  stream.cork();
  for (const line of 'abcde') output.write(line.padEnd(logBufferBytesMax / 2));
  stream.uncork();
  await setImmediate();
  expect(received).toEqual(['a', 'b', 'dropped 3']);
  expect(output.droppedLines).toBe(3);
});

it('counts the lines that a closed pipe rejects', async () => {
  const output = new LogOutput(
    new Writable({ write: (_line, _encoding, done) => done(new Error('EPIPE')) }),
  );
  output.write('a');
  output.write('b');
  await setImmediate();
  expect(output.droppedLines).toBe(2);
});
