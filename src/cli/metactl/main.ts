import { metactl } from './metactl.js';

/** A closed pipe, as in `metactl … | head`, is not an error. */
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(0);
  throw error;
});

await metactl();
