import { UsageError } from '../../errors.js';
import type { MetactlSession } from './metactl-session.js';

/**
 * Returns true if output must have release 0.1's form. METAD_FORM decides if it is set, and
 * the cluster's form otherwise. Returns null if the partition map, which states the cluster's form,
 * cannot be read, for example because the user lacks the permission.
 */
export async function isFlatForm(session: MetactlSession): Promise<boolean | null> {
  const form = process.env['METAD_FORM'] ?? '';
  if (form === 'flat' || form === 'nested') return form === 'flat';
  if (form !== '') throw new UsageError(`METAD_FORM must be nested or flat, not "${form}"`);
  const map = await session.admin('_any', 'cluster', 'map').catch(() => null);
  return map === null ? null : map['form'] === 'flat';
}
