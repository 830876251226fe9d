import { TenantKind, type MetadClient, type WatchMessage, type WatchOptions } from '@metad/client';

export async function watchErasures(metad: MetadClient, options: WatchOptions): Promise<void> {
  // A program that does not ask for erasures receives only the messages of release 0.8.
  for await (const message of metad.watch({}, options)) message satisfies WatchMessage;
  for await (const message of metad.watch({}, { kinds: [] })) {
    // @ts-expect-error The watch has not asked for erasures.
    if (message.event === 'erasure') return;
  }
  for await (const message of metad.watch({}, { erasures: true, from: 'base' })) {
    if (message.event === 'erasure') message.id satisfies string | null;
  }
  for await (const message of metad.kind(TenantKind).watch({}, { erasures: true })) {
    if (message.event === 'erasure') message.id satisfies string | null;
  }
}
