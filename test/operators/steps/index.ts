import { checkInvariants } from '../invariants.js';
import type { Step } from '../step.js';
import { BACKUP_STEPS, RESTORE_MID_CHANGE_STEP } from './backups.js';
import { CAPACITY_STEPS } from './capacity.js';
import { HOSTING_STEPS } from './hosting.js';
import { JOB_STEPS } from './jobs.js';
import { KIND_CHANGE_STEPS } from './kind-changes.js';
import { MEMBER_STEPS } from './members.js';
import { OUTAGE_STEPS } from './outages.js';
import { RECORD_STEPS } from './records.js';
import { RETENTION_STEPS } from './retention.js';
import { TRANSFER_STEP } from './transfers.js';
import { VOLUME_PAST_STEPS } from './volume-past.js';
import { VOLUME_WRITE_STEPS } from './volume-writes.js';

export const VOLUME_STEPS: readonly Step[] = [
  ...VOLUME_WRITE_STEPS,
  ...KIND_CHANGE_STEPS,
  ...VOLUME_PAST_STEPS,
  RESTORE_MID_CHANGE_STEP,
];

export const STEPS: readonly Step[] = [
  ...RECORD_STEPS,
  ...CAPACITY_STEPS,
  ...VOLUME_STEPS,
  ...HOSTING_STEPS,
  TRANSFER_STEP,
  ...RETENTION_STEPS,
  ...BACKUP_STEPS,
  ...JOB_STEPS,
  ...MEMBER_STEPS,
  ...OUTAGE_STEPS,
  { name: 'check', lane: 'all', weight: 1, run: checkInvariants },
];
