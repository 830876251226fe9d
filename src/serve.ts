import type { UntypedCustomProjection, TypeScriptKind } from '@metad/kinds/typescript';
import { repairJsonParse } from '@metad/foundation';
import type { ApplicationNestComponents } from './common/extensions.js';
import { handleSighup } from '@metad/settings/sighup.js';
import { keepSemiSpaceSmall } from './limits/memory/semi-space.js';

export interface ServeOptions extends Partial<ApplicationNestComponents> {
  /** The application's custom kinds, optionally with rules written in code. */
  readonly kinds?: readonly TypeScriptKind[];
  /**
   * Set to false to leave out the built-in kinds: tenants, resources, instances, shard maps and
   * routing tables.
   */
  readonly builtIn?: boolean;
  /**
   * The application's custom projections: tables of aggregates, or of rows derived from records.
   */
  readonly projections?: readonly UntypedCustomProjection[];
}

/**
 * Runs the `metad` command with an application's extensions, configured by the environment and the
 * command line. Resolves when the node has stopped, after setting the process exit code.
 *
 * The node takes over the process, and does not undo these changes:
 * - The umask becomes 077, also for `restore` and `migrate`.
 * - SIGTERM and SIGINT stop the node, and a second one ends the process at once. SIGHUP makes the
 *   node reread its files.
 * - After `METAD_STOP_DELAY`, a stopping node delivers no more events. It waits for the running
 *   commands of sagas before its drain, and for 5 seconds more after it.
 * - The process ends 200 ms after the node has stopped. After a fatal error, the shutdown hooks have
 *   half a second.
 * - The node sets V8's flags for pretenuring and the size of the heap, and runs collections itself.
 *   The contexts that are created afterwards may have a global `gc`.
 * - A retryable `MetadError` has no stack trace.
 * - Nest's `Logger` writes to the node's log, in which `log()` has the level `info`.
 *
 * A wrapper of `JSON.parse` stays in place, but metad does not use it for its own data. Install it
 * after importing metad if you can, because an earlier one makes metad's parsing slower.
 */
export async function serve(options: ServeOptions = {}): Promise<void> {
  keepSemiSpaceSmall();
  // Loading the server takes a while, during which a request to reread files must not end a node.
  const [command = 'serve'] = process.argv.slice(2);
  if (command === 'serve' || command.startsWith('--')) handleSighup();
  // Import the server lazily, because tests of an application's rules import this package without
  // starting a node.
  const { main } = await import('./program.js');
  process.exitCode = await main(process.argv.slice(2), options);
}

/** Runs metad's own `metad` program, whose globals belong to no application. */
export function runMetad(): Promise<void> {
  repairJsonParse(process.versions.node);
  return serve();
}
