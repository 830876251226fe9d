import type { AnyProjection, RuledKind } from '@metad/kinds/custom';
import type { Extensions } from './common/extensions.js';

export interface ServeOptions extends Partial<Extensions> {
  /** The application's own kinds, with rules in code where data does not say enough. */
  readonly kinds?: readonly RuledKind[];
  /** False: without tenants, resources, instances, shard maps and routing tables. */
  readonly builtIn?: boolean;
  /** Tables of its own: sums, or rows that follow from records. */
  readonly projections?: readonly AnyProjection[];
}

/**
 * What the command `metad` does, with the parts of an application: runs a node as the environment
 * and the command line say. Resolves when it has stopped; the exit code is set then.
 */
export async function serve(options: ServeOptions = {}): Promise<void> {
  // Loaded when it is needed: specs of rules import this package without starting a node.
  const { main } = await import('./program.js');
  process.exitCode = await main(process.argv.slice(2), options);
}
