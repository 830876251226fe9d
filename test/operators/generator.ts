import { seededRandom, type Random } from '@metad/foundation';
import { KEYS } from './model.js';
import type { Step } from './step.js';
import { CAPACITY_STEPS } from './steps/capacity.js';
import { STEPS, VOLUME_STEPS } from './steps/index.js';

/** The seeds that CI runs. Together they contain every step and every scenario. */
export const CI_SEEDS = [584, 585, 586];

/**
 * Steps that make features meet, in an order that independent choices would rarely produce. KEY
 * stands for one record throughout a scenario.
 */
export const SCENARIOS = [
  // The horizon overtakes a backup.
  'write:KEY back-up erase-now:KEY back-up',
  // The handler is behind at a backup.
  'hold-handler write:KEY write:KEY write:KEY back-up restore:newest',
  // A rollback replays an erased value, and never reaches the erasure. Its first transaction ends
  // at the erasure of prod/d, which is in the same partition.
  'check rebuild:history write:prod/c erase:prod/d erase:prod/c hold-rollback:history cancel-jobs',
  // The database has a value whose erasure has expired from the backup.
  'write:KEY check copy-database erase:KEY back-up-and-expire revert-database restore:newest',
  // A job loses its node.
  'write:KEY write:KEY hold-rebuild:history remove-member erase:KEY',
  // A recovery collects the partitions from several nodes.
  'grow-to:4 set-factor:3 write:KEY recover',
  // The horizon overtakes the handler.
  'hold-handler write:KEY write:KEY erase-now:KEY kill-node:oldest',
  // A replaced table has to catch up.
  'check rebuild:note write:KEY roll-back:note',
];

/** Changes of a kind that has records. Every sequence ends with one of these. */
export const KIND_CHANGE_SCENARIOS = [
  // A field comes back after a rollback, and a restore interrupts the rewrite.
  'expand write-volumes undo-expand write-volumes expand restore-mid-change:60 write-volumes',
  // A claim that a cancelled or rejected change left behind would block its serial.
  'cancel-change set-serial:v1=s5 reject-unique add-unique drop-unique',
  // A restore finds only some of the claims. The next backup shows whether it has released them.
  'add-unique restore-mid-change:40 back-up add-unique contract write-volumes',
];

const rounds = 3;
const randomStepsPerRound = 6;
/** The probability that a random step is inserted before a step of a scenario. */
const insertionRate = 0.1;
/** The probability that a random step overlaps the following steps. */
const overlapRate = 0.4;
/** The probability that a capacity step follows a random step that is not in the background. */
const capacityRate = 0.25;
/** The same probability for a step that writes volumes or changes their kind. */
const volumeRate = 0.15;

/**
 * Generates rounds of random steps and a scenario. Each round runs beside transfers and ends with a
 * check, because a later trim or restore could hide the damage.
 */
export function generateSequence(seed: number): string {
  const random = seededRandom(seed);
  // Capacity and volume steps have their own random numbers, so that they displace no other step.
  const capacityRandom = seededRandom(seed + 6_000_000);
  const volumeRandom = seededRandom(seed + 7_000_000);
  const words: string[] = [];
  for (let round = 0; round < rounds; round += 1) {
    words.push('transfer:3');
    for (const word of Array.from({ length: randomStepsPerRound }, () => randomStep(random))) {
      words.push(word);
      if (!word.endsWith('&') && capacityRandom.fraction() < capacityRate) {
        words.push(randomStep(capacityRandom, CAPACITY_STEPS));
      }
      if (!word.endsWith('&') && volumeRandom.fraction() < volumeRate) {
        words.push(randomStep(volumeRandom, VOLUME_STEPS));
      }
    }
    // The scenarios rotate, so that a few consecutive seeds contain all of them.
    const scenario = SCENARIOS[(seed + round * CI_SEEDS.length) % SCENARIOS.length];
    for (const word of scenario.replaceAll('KEY', pick(random, KEYS)).split(' ')) {
      if (random.fraction() < insertionRate) words.push(randomStep(random));
      words.push(word);
    }
    words.push('check');
  }
  words.push(KIND_CHANGE_SCENARIOS[seed % KIND_CHANGE_SCENARIOS.length], 'check');
  return words.join(' ');
}

const MAIN_STEPS = STEPS.filter((step) => ![...CAPACITY_STEPS, ...VOLUME_STEPS].includes(step));

function randomStep(random: Random, steps: readonly Step[] = MAIN_STEPS): string {
  const weighted = steps.flatMap((step) => Array.from({ length: step.weight }, () => step));
  const { name, choices, lane } = pick(random, weighted);
  const argument = choices ? `:${pick(random, choices)}` : '';
  return `${name}${argument}${lane !== 'all' && random.fraction() < overlapRate ? '&' : ''}`;
}

const pick = <T>(random: Random, items: readonly T[]): T => items[random.below(items.length)];
