// Seals every current value of a secret field with the active key. The nodes open a sealed text that a
// write gives and seal it again, so metactl only sends each text back and never sees a key or a value.
//
// A pass handles one kind after the other. It first copies the kind's older texts to a temporary file,
// because a node ends a snapshot whose reader is slow, and a quota can make the patches very slow.
import { randomUUID } from 'node:crypto';
import type { FieldError, MetadError, RecordBody } from '@metad/contract';
import {
  isBeingDeleted,
  isSealedText,
  keyIdOfSealedText,
  secretFieldNames,
  type KindDeclaration,
} from '@metad/kinds';
import { toResealingCommandId } from '@metad/kinds/rules';
import {
  CliRejectedError,
  isPermanentRejection,
  isTransientError,
} from '@metad/terminal/errors.js';
import { ConcurrencyWindow } from '../import/concurrency-window.js';
import { JsonSpool } from './json-spool.js';
import type { SecretCluster } from './secret-cluster.js';

/** A rotation normally takes two passes, of which the second finds nothing. */
export const passesMax = 10;
export const listedValuesMax = 1_000;

type Fields = Readonly<Record<string, unknown>>;
type Texts = Readonly<Record<string, string>>;

/** What the patch of a record with texts of older keys needs. */
interface OutdatedRecord extends Pick<RecordBody, 'namespace' | 'id' | 'version'> {
  readonly key: Fields;
  readonly texts: Texts;
  /** Only a write that expects `deletingAt` may change a record that is being deleted. */
  readonly deletion: Fields;
}

export type SkippedValue = Readonly<
  Record<'namespace' | 'kind' | 'id' | 'field' | 'key' | 'reason', string>
>;

export interface RotationResult {
  readonly rotated: number;
  /** The number of values of older keys that the last scan has found. */
  readonly remaining: number;
  /** The first `listedValuesMax` values that the last pass could not rotate. */
  readonly skipped: readonly SkippedValue[];
}

export interface RotationOptions {
  readonly activeKey: string;
  readonly concurrency?: number | undefined;
  /** `total` is Infinity while the kind is being scanned. */
  readonly onProgress: (kind: string, records: number, total: number) => void;
}

/**
 * Scans and patches all kinds repeatedly, at most `passesMax` times. It stops when a pass has rotated no
 * value and met no concurrent write, because any older values that remain cannot be rotated.
 */
export async function rotateSecrets(
  cluster: SecretCluster,
  options: RotationOptions,
): Promise<RotationResult> {
  const spool = new JsonSpool<OutdatedRecord>();
  try {
    let rotated = 0;
    for (let number = 1; ; number += 1) {
      const { active, members } = await cluster.status();
      if (active !== options.activeKey) {
        throw new CliRejectedError(
          `the key ${active} was activated during this rotation; run metactl secret rotate again`,
        );
      }
      const knownKeys = new Set(
        members.flatMap(({ keys, removedKeys = [] }) => [...(keys ?? []), ...removedKeys]),
      );
      const pass = new RotationPass(cluster, options, knownKeys, spool);
      for (const kind of await cluster.kinds()) await pass.rotateKind(kind);
      rotated += pass.rotated;
      const isSettled = pass.rotated === 0 && pass.conflicts === 0;
      if (isSettled || number === passesMax)
        return { rotated, remaining: pass.found, skipped: pass.skipped };
    }
  } finally {
    spool.close();
  }
}

class RotationPass {
  /** The number of values of older keys that the scans have found. */
  found = 0;
  rotated = 0;
  /** The number of records that another writer has changed since their scan. */
  conflicts = 0;
  readonly skipped: SkippedValue[] = [];

  constructor(
    private readonly cluster: SecretCluster,
    private readonly options: RotationOptions,
    /** The keys that at least one member has. */
    private readonly knownKeys: ReadonlySet<string>,
    private readonly spool: JsonSpool<OutdatedRecord>,
  ) {}

  async rotateKind(kind: KindDeclaration): Promise<void> {
    const { spool, options } = this;
    await this.scan(kind);
    let done = 0;
    await forEachConcurrently(spool, new ConcurrencyWindow(options.concurrency), async (record) => {
      this.found += Object.keys(record.texts).length;
      await this.rotateRecord(kind, record);
      options.onProgress(kind.kind, (done += 1), spool.length);
    });
  }

  private async scan(kind: KindDeclaration): Promise<void> {
    const { spool, options } = this;
    const fields = secretFieldNames(kind);
    let scanned = 0;
    spool.clear();
    for await (const record of this.cluster.scan(kind)) {
      if (record === 'restart') {
        spool.clear();
        scanned = 0;
        continue;
      }
      options.onProgress(kind.kind, (scanned += 1), Infinity);
      const { namespace, id, version, data } = record;
      const outdated = fields.filter((field) => {
        const text = data[field];
        return isSealedText(text) && keyIdOfSealedText(text) !== options.activeKey;
      });
      if (outdated.length === 0) continue;
      const [key, texts] = [pick(data, kind.key), pick(data, outdated) as Texts];
      const deletion = pick(data, isBeingDeleted(kind, data) ? ['deletingAt'] : []);
      spool.append({ namespace, id, version, key, texts, deletion });
    }
  }

  private async rotateRecord(kind: KindDeclaration, record: OutdatedRecord): Promise<void> {
    const { namespace, id, version, key, deletion } = record;
    const texts = new Map(Object.entries(record.texts));
    const skip = (field: string, reason: string): void => {
      const keyId = keyIdOfSealedText(texts.get(field) as string);
      texts.delete(field);
      if (this.skipped.length < listedValuesMax)
        this.skipped.push({ namespace, kind: kind.kind, id, field, key: keyId, reason });
    };
    for (const [field, text] of texts)
      if (!this.knownKeys.has(keyIdOfSealedText(text))) skip(field, 'no member has the key');
    let hasChanged = false;
    while (texts.size > 0) {
      const given = Object.fromEntries(texts);
      // A busy record may never keep its version from a scan to the patch. The patch then expects only
      // the texts, which ensures that it overwrites no newer value.
      const expect = { ...given, ...(!hasChanged && { version }), ...deletion };
      try {
        const outcome = await this.cluster.patch(kind, namespace, {
          commandId: toResealingCommandId(randomUUID()),
          data: { ...key, ...given },
          expect,
        });
        if (outcome !== 'noop') this.rotated += texts.size;
        return;
      } catch (error) {
        if (isTransientError(error) || !isPermanentRejection(error)) throw error;
        if (!hasChanged && CONFLICT_CODES.has(error.code)) {
          hasChanged = true;
          this.conflicts += 1;
          continue;
        }
        // If the node cannot open one of the texts, the others are sent again without it.
        const invalid = [...texts.keys()].filter((field) => isErrorOfField(error, field));
        for (const field of invalid.length > 0 ? invalid : [...texts.keys()])
          skip(field, `${error.code}: ${error.message}`);
      }
    }
  }
}

const CONFLICT_CODES: ReadonlySet<string> = new Set([
  'VERSION_CONFLICT',
  'PRECONDITION_FAILED',
  'NOT_FOUND',
]);

function isErrorOfField({ details }: MetadError, name: string): boolean {
  const { faults = [] } = details as { readonly faults?: readonly FieldError[] };
  return faults.some(({ field }) => field === `data.${name}`);
}

const pick = (data: Fields, names: readonly string[]): Fields =>
  Object.fromEntries(names.map((name) => [name, data[name]]));

/** After an error, starts no further work, and throws once the running work has ended. */
async function forEachConcurrently<Item>(
  items: Iterable<Item>,
  window: ConcurrencyWindow,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const errors: unknown[] = [];
  let running = 0;
  let wake = (): void => undefined;
  const waitUntilBelow = async (limit: number): Promise<void> => {
    while (running >= limit) await new Promise<void>((resolve) => (wake = resolve));
  };
  for (const item of items) {
    if (running >= window.size) await waitUntilBelow(window.refillBelow);
    if (errors.length > 0) break;
    running += 1;
    const startedAt = performance.now();
    void work(item)
      .catch((error: unknown) => errors.push(error))
      .finally(() => {
        running -= 1;
        window.lineEnded(performance.now() - startedAt);
        wake();
      });
  }
  await waitUntilBelow(1);
  if (errors.length > 0) throw errors[0];
}
