import { seededRandom, type Random } from '@metad/foundation';
import { KEYS } from './model.js';
import type { Step } from './step.js';
import { CAPACITY_STEPS } from './steps/capacity.js';
import { HOSTING_STEPS } from './steps/hosting.js';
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

/** Changes of a kind that has records. One of these follows the rounds. */
export const KIND_CHANGE_SCENARIOS = [
  // A field comes back after a rollback, and a restore interrupts the rewrite.
  'mark-past expand write-volumes read-past undo-expand write-volumes expand restore-mid-change:60 write-volumes',
  // A claim that a cancelled or rejected change left behind would block its serial.
  'cancel-change set-serial:v1=s5 reject-unique add-unique drop-unique',
  // A restore finds only some of the claims. The next backup shows whether it has released them.
  'add-unique restore-mid-change:40 back-up add-unique mark-past contract write-volumes read-past undo-volumes',
];

/** Returns to the initial records and constraints, whatever the random steps have done. */
const HOSTING_RESET =
  'remove:alias/t1/a put:plan/p1 put:plan/p2 put:team/t1 put:team/t2 put:site/t1/a=p1,1 ' +
  'put:site/t1/b=p2,1 put:site/t2/a=p2,1 require:reference require:check';

/** References, cascades and checks. Every sequence ends with one of these. */
export const HOSTING_SCENARIOS = [
  // A restored cluster continues a cascade, which a site in use had blocked.
  'put:alias/t1/a remove:team/t1 put:site/t1/b=p1,1 back-up restore:newest remove:plan/p1 remove:alias/t1/a remove:plan/p1',
  // A reference can be added only while every target exists.
  'relax:reference remove:plan/p1 require:reference put:plan/p1 require:reference remove:plan/p1 put:site/t2/a=p3,1',
  // A check can be added only after a cascade has deleted the site that fails it.
  'relax:check put:site/t1/a=p2,9 require:check remove:team/t1 require:check put:site/t2/a=p2,9 put:team/t1',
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
/** The same probability for a hosting step. */
const hostingRate = 0.5;

/**
 * Generates rounds of random steps and a scenario. Each round runs beside transfers and ends with a
 * check, because a later trim or restore could hide the damage.
 */
export function generateSequence(seed: number): string {
  const random = seededRandom(seed);
  // These three groups of steps have their own random numbers, so that they displace no other step.
  const capacityRandom = seededRandom(seed + 6_000_000);
  const volumeRandom = seededRandom(seed + 7_000_000);
  const hostingRandom = seededRandom(seed + 8_000_000);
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
      if (!word.endsWith('&') && hostingRandom.fraction() < hostingRate) {
        words.push(randomStep(hostingRandom, HOSTING_STEPS));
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
  words.push(HOSTING_RESET, HOSTING_SCENARIOS[seed % HOSTING_SCENARIOS.length], 'check');
  return words.join(' ');
}

const MAIN_STEPS = STEPS.filter(
  (step) => ![...CAPACITY_STEPS, ...VOLUME_STEPS, ...HOSTING_STEPS].includes(step),
);

function randomStep(random: Random, steps: readonly Step[] = MAIN_STEPS): string {
  const weighted = steps.flatMap((step) => Array.from({ length: step.weight }, () => step));
  const { name, choices, lane } = pick(random, weighted);
  const argument = choices ? `:${pick(random, choices)}` : '';
  return `${name}${argument}${lane !== 'all' && random.fraction() < overlapRate ? '&' : ''}`;
}

const pick = <T>(random: Random, items: readonly T[]): T => items[random.below(items.length)];
