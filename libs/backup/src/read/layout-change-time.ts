import type { Entry } from '@metad/raft';
import { readEntryTime, readSystemCommand } from '@metad/state-machine';

/** Returns the time of the last change of the layout in entries of partition 0, or null if none. */
export async function findLayoutChangeTime(
  runs: AsyncIterable<readonly Entry[]>,
): Promise<number | null> {
  let found: number | null = null;
  for await (const run of runs) {
    for (const { kind, data } of run) {
      const command = kind === 'command' ? readSystemCommand(data) : null;
      if (command?.type === 'BeginIncarnation' && command.layout)
        found = command.layoutEnd?.at ?? readEntryTime(data);
    }
  }
  return found;
}
