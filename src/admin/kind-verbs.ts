import { z } from 'zod';
import type { KindCheck } from '../consensus/kinds/kind-check.js';
import { changes, NOTHING, reads, type AdminRouter } from './admin-router.js';
import type { KindAdministration } from './kind-administration.js';

const kind = z.string().min(1).max(64);
const written = z.record(z.string(), z.unknown());
const apply = z.strictObject({ written, dryRun: z.boolean().default(false) });
const remove = z.strictObject({ kind, withRecords: z.boolean().default(false) });
/** What a node passes on to the leader of partition 0. */
const change = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('ApplyKind'), written }),
  z.strictObject({ type: z.literal('RemoveKind'), kind, withRecords: z.boolean() }),
]);
const generation = z.int().min(0);
const question = z.strictObject({
  kind,
  generation,
  partitions: z.array(z.int().min(1)),
});

/** `kind.*`: the kinds of record that applications bring. */
export function registerKindVerbs(
  router: AdminRouter,
  kinds: KindAdministration,
  check: KindCheck,
): void {
  router.register('kind', {
    list: reads(NOTHING, () => kinds.list()),
    show: reads(z.strictObject({ kind }), (body) => kinds.show(body.kind)),
    apply: changes(apply, (body) => kinds.apply(body)),
    remove: changes(remove, (body) => kinds.remove(body)),
    change: changes(change, (body) => kinds.lead(body)),
    known: reads(z.strictObject({ generation }), (body) => kinds.known(body.generation)),
    check: changes(question, (body) => check.answer(body)),
  });
}
