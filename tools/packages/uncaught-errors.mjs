/**
 * Every bundled program imports this module first. Node's own report of an uncaught error begins
 * with the line of source that threw it, and a line of a bundle can have hundreds of kilobytes.
 */
import { writeSync } from 'node:fs';
import { inspect } from 'node:util';

// Node also passes unhandled rejections to this listener.
process.on('uncaughtException', (error) => {
  try {
    writeSync(process.stderr.fd, `Uncaught ${inspect(error)}\n`);
  } finally {
    process.exit(1);
  }
});
