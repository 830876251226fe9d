import { subcommandWithRequestTimeout, type SubcommandAction } from '../action.js';

/** A pause waits for the open transactions. */
const timeoutMs = 30_000;

const pauseSubcommand = (verb: 'pause-writes' | 'resume-writes', done: string): SubcommandAction =>
  subcommandWithRequestTimeout(
    {},
    async (session) => {
      const reply = await session.admin('_any', 'cluster', verb);
      if (session.printer.format === 'table') session.printer.text(done);
      else session.printer.value(reply);
    },
    timeoutMs,
  );

export const pauseWrites = pauseSubcommand(
  'pause-writes',
  'writes are paused in all partitions; resume them with metactl cluster resume-writes',
);
export const resumeWrites = pauseSubcommand('resume-writes', 'all partitions accept writes');
