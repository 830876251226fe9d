import { describe, expect, it } from '@jest/globals';
import { readConfiguration } from '@metad/settings/configuration.js';
import { maskSecretsInSetting } from '@metad/settings/masking.js';

const node = { METAD_NODE: 'n1', NATS_URL: 'nats://node:4222', NATS_NKEY: 'node.nk' };
const natsOf = (env: object) => readConfiguration({ ...node, ...env }).buckets.nats;

describe('the connection of the buckets', () => {
  it("has the node's settings by default", () => {
    expect(natsOf({})).toEqual(readConfiguration(node).nats);
  });

  it("does not present the node's key to another broker or account", () => {
    const url = 'nats://kv:a-password@other:4222';
    expect(natsOf({ METAD_BUCKET_NATS_URL: url })).toMatchObject({
      servers: [url],
      nkeyFile: null,
    });
    expect(natsOf({ METAD_BUCKET_NATS_CREDS: 'kv.creds' })).toMatchObject({
      servers: [node.NATS_URL],
      credsFile: 'kv.creds',
      nkeyFile: null,
    });
    expect(maskSecretsInSetting('METAD_BUCKET_NATS_URL', url)).not.toContain('a-password');
  });
});
