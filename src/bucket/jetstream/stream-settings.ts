import { DiscardPolicy, RetentionPolicy, StorageType, type StreamConfig } from '@nats-io/jetstream';

export const streamNameOf = (bucket: string): string => `KV_${bucket}`;
export const keyPrefixOf = (bucket: string): string => `$KV.${bucket}.`;

/** Returns the settings with which the stock clients create a bucket that has a history of 1. */
export const newStreamSettings = (
  bucket: string,
  replicas: number,
): Partial<StreamConfig> & { name: string } => ({
  name: streamNameOf(bucket),
  description: 'Written by metad',
  subjects: [`${keyPrefixOf(bucket)}>`],
  retention: RetentionPolicy.Limits,
  storage: StorageType.File,
  discard: DiscardPolicy.New,
  num_replicas: replicas,
  max_msgs_per_subject: 1,
  allow_rollup_hdrs: true,
  allow_direct: true,
  deny_delete: true,
});

/** Lists the settings under which a stream would gain, keep or lose messages without its writer. */
export function findUnsuitableSettings(bucket: string, config: StreamConfig): string[] {
  const subjects = `${keyPrefixOf(bucket)}>`;
  const checks: readonly (readonly [isUnsuitable: boolean, description: string])[] = [
    [config.max_msgs_per_subject !== 1, 'a history other than 1'],
    [config.max_age > 0, 'a TTL'],
    [config.discard !== DiscardPolicy.New, 'the discard policy old'],
    [config.retention !== RetentionPolicy.Limits, `the retention policy ${config.retention}`],
    [Boolean(config.mirror ?? config.sources?.length), 'a mirror or sources'],
    [(config.subjects ?? []).join() !== subjects, `other subjects than ${subjects}`],
    [Boolean(config.subject_transform), 'a subject transform'],
    [config.deny_purge, 'deny_purge'],
    [config.no_ack === true, 'no_ack'],
  ];
  return checks.filter(([isUnsuitable]) => isUnsuitable).map(([, description]) => description);
}
