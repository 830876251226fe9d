import { describe, expect, it } from '@jest/globals';
import {
  BackupFault,
  verifyAndParseManifest,
  serializeManifestWithChecksum,
  type BackupManifest,
} from './manifest.js';

const at = '2026-12-22T12:00:00.000Z';
const manifest: BackupManifest = {
  format: 1,
  cluster: 'metad',
  clusterId: 'c',
  incarnation: 'i',
  featureLevel: 2,
  program: '0.1.0',
  madeAt: at,
  files: {},
  partitions: [{ partition: 0, last: 7, from: at, until: at }],
};

describe('the manifest of a backup', () => {
  it('survives a round trip', () => {
    expect(verifyAndParseManifest(serializeManifestWithChecksum(manifest))).toEqual(manifest);
    expect(
      verifyAndParseManifest(serializeManifestWithChecksum(manifest, 'secret'), 'secret'),
    ).toEqual(manifest);
  });

  it.each([
    ['a changed byte', serializeManifestWithChecksum(manifest).replace('"last":7', '"last":8')],
    ['a lost end', serializeManifestWithChecksum(manifest).slice(0, -9)],
    ['nothing', ''],
    ['a format of the future', serializeManifestWithChecksum({ ...manifest, format: 2 as 1 })],
  ])('is rejected with %s', (_what, text) => {
    expect(() => verifyAndParseManifest(text)).toThrow(BackupFault);
  });

  it('is rejected if it was sealed without the secret', () => {
    expect(() => verifyAndParseManifest(serializeManifestWithChecksum(manifest), 'secret')).toThrow(
      /not signed with the secret/,
    );
  });
});
