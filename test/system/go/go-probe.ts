import { join } from 'node:path';
import { buildGoProgram } from '../../cluster/process/go-build.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

export type Records = Record<string, { readonly version: number; readonly data: object }>;

export interface View {
  readonly records?: Records;
  /** The name of the module's error variable, such as `ErrStale`. */
  readonly error?: string;
  readonly live: boolean;
}

export const PLACEMENT_KIND = {
  kind: 'placement',
  about: 'The cell that serves a customer',
  key: ['name'],
  fields: { cell: { type: 'text' } },
} as const;

/** The Go program in `probe`, which keeps its binary and its caches' files in `folder`. */
export class GoProbe extends ProcessUnderTest {
  constructor(folder: string, url: string, args: readonly string[], env = {}) {
    // The binary takes the place of Node, and its first flag takes the place of the script.
    super(`-nats=${url}`, [`-folder=${folder}`, ...args], env, join(folder, 'probe'));
  }

  static build(folder: string): Promise<void> {
    return buildGoProgram(join(import.meta.dirname, 'probe'), join(folder, 'probe'));
  }

  /** `path` is `<namespace>/` followed by a route of the probe, such as `plain` or `bounded`. */
  async read(path: string): Promise<View> {
    const [, url] = await this.says(/listening on (\S+)\n/);
    try {
      return (await (await fetch(`${url}/${path}`)).json()) as View;
    } catch (cause) {
      throw new Error(`the probe does not answer:\n${this.text}`, { cause });
    }
  }
}
