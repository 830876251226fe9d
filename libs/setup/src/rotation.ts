/**
 * Rotates the secrets of a set-up. The operator installs each step everywhere before the next one, so a
 * machine with the files of one step must work with a machine that has those of the step before.
 */
import { generateApiToken } from '@metad/settings/tokens-file.js';
import { FIELD_KEYS_MAX } from '@metad/settings/field-key-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import {
  generateKey,
  generateLogin,
  generatePassword,
  generateSeed,
  type LoginName,
} from './secrets.js';
import type { SetupSecrets } from './setup.js';

type Step = () => void;

const dropPrevious = (values: unknown[]): void => void values.splice(1);

/** The server accepts both values before a client uses the new one, because it is installed first. */
const replaceInTwoSteps = <Value>(values: Value[], generate: () => Value): Step[] => [
  () => values.unshift(generate()),
  () => dropPrevious(values),
];

function listSteps(secrets: SetupSecrets): Map<string, Step[]> {
  const nodeSecrets = secrets['node-secret'];
  return new Map(
    Object.entries({
      'node-key': replaceInTwoSteps(secrets['node-key'], generateSeed),
      'admin-key': replaceInTwoSteps(secrets['admin-key'], generateSeed),
      'jobs-key': replaceInTwoSteps(secrets['jobs-key'], generateSeed),
      'admin-token': replaceInTwoSteps(secrets['admin-token'], generateApiToken),
      'prometheus-token': replaceInTwoSteps(secrets['prometheus-token'], generateApiToken),
      // Each node both signs and verifies, so all must accept the new secret before one signs with it.
      'node-secret': [
        () => nodeSecrets.splice(1, Infinity, generateKey()),
        () => nodeSecrets.reverse(),
        () => dropPrevious(nodeSecrets),
      ],
      'database-password': [() => (secrets['database-password'] = generatePassword())],
      'field-key': [() => addFieldKey(secrets['field-keys'])],
      ...Object.fromEntries(
        Object.entries(secrets.logins).map(([name, logins]) => [
          name,
          replaceInTwoSteps(logins, () => generateLogin(name as LoginName, logins[0])),
        ]),
      ),
    }),
  );
}

function addFieldKey(keys: string[]): void {
  if (keys.length >= FIELD_KEYS_MAX)
    throw new UsageError(
      `a node holds at most ${FIELD_KEYS_MAX} field keys; move those that seal no value from secrets.yaml to a safe place, because old backups need them`,
    );
  keys.push(generateKey());
}

/**
 * Performs step `step`, counted from 1, for each of the named secrets that has so many steps. A step
 * that was the last one to be performed is skipped, so that a repeated command drops no valid secret.
 */
export function rotateSecrets(secrets: SetupSecrets, names: readonly string[], step: number): void {
  const stepsByName = listSteps(secrets);
  const named = [...new Set(names)].map((name) => {
    const steps = stepsByName.get(name);
    if (steps !== undefined) return { name, steps };
    throw new UsageError(
      `the set-up has no secret ${name}, but only ${[...stepsByName.keys()].join(', ')}`,
    );
  });
  const due = named.filter(({ steps }) => step <= steps.length);
  if (due.length === 0)
    throw new UsageError(`the rotation of ${names.join(', ')} has no step ${step}`);
  for (const { name, steps } of due) {
    const done = secrets.rotations[name] ?? 0;
    if (step === done) continue;
    if (step !== done + 1)
      throw new UsageError(
        done === 0
          ? `no rotation of ${name} is under way; begin one without --step`
          : `the next step of the rotation of ${name} is --step ${done + 1}`,
      );
    steps[step - 1]?.();
    if (step < steps.length) secrets.rotations[name] = step;
    else delete secrets.rotations[name];
  }
}

/** Returns the operations of `metad setup` that continue the unfinished rotations. */
export function listNextRotationSteps({ rotations }: SetupSecrets): string[] {
  return [...new Set(Object.values(rotations))].map((done) => {
    const names = Object.keys(rotations).filter((name) => rotations[name] === done);
    return `rotate ${names.join(' ')} --step ${done + 1}`;
  });
}
