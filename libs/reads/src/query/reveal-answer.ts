import type { QueryReply, RecordBody } from '@metad/contract';
import { PreEncodedJsonReply } from '@metad/contract/requests';
import type { KindDeclaration } from '@metad/kinds';
import { revealRecordData } from '@metad/kinds/rules';
import type { QueryAnswer } from './query-ports.js';

/** Returns the answer to a kind's lookup with the clear values of the record's secret fields. */
export function revealAnswer(
  answer: QueryAnswer,
  declaration: KindDeclaration,
  namespace: string,
  keys: Parameters<typeof revealRecordData>[3],
): QueryReply {
  const reply = (answer instanceof PreEncodedJsonReply ? answer.toJSON() : answer) as QueryReply & {
    readonly item: RecordBody;
  };
  const data = revealRecordData(declaration, namespace, reply.item.data, keys);
  return { ...reply, item: { ...reply.item, data } };
}
