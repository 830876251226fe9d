import { describe, expect, it } from '@jest/globals';
import { BackupFault, openManifest, sealManifest, type BackupManifest } from './manifest.js';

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
    expect(openManifest(sealManifest(manifest))).toEqual(manifest);
    expect(openManifest(sealManifest(manifest, 'secret'), 'secret')).toEqual(manifest);
  });

  it.each([
    ['a changed byte', sealManifest(manifest).replace('"last":7', '"last":8')],
    ['a lost end', sealManifest(manifest).slice(0, -9)],
    ['nothing', ''],
    ['a format of the future', sealManifest({ ...manifest, format: 2 as 1 })],
  ])('is rejected with %s', (_what, text) => {
    expect(() => openManifest(text)).toThrow(BackupFault);
  });

  it('is rejected if it was sealed without the secret', () => {
    expect(() => openManifest(sealManifest(manifest), 'secret')).toThrow(/another secret/);
  });
});
