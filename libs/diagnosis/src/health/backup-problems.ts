import type { NodeReport } from '@metad/contract/node-report';
import { latestBackupFailures, latestBackupVerifications } from '@metad/contract/status';
import { formatTime } from './expiry-problems.js';

export const findDamagedBackups = (reports: readonly NodeReport[]): string[] =>
  latestBackupVerifications(reports.map(({ facts }) => facts)).flatMap(({ place, fault }) =>
    fault === null ? [] : `the backup ${place} failed its verification: ${fault}`,
  );

export const findFailedBackups = (reports: readonly NodeReport[]): string[] =>
  latestBackupFailures(reports.map(({ facts }) => facts)).map(({ place, step, at, error }) => {
    const subject =
      step === 'create'
        ? `the backup to ${place} failed`
        : `the backup ${place} could not be verified`;
    // A warning is one line.
    return `${subject} at ${formatTime(at)}: ${error}`.replaceAll('\n', ' ');
  });
