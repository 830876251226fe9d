/**
 * A sequence is written as words, such as `write:prod/a kill-broker& back-up`. A colon precedes a
 * step's argument. As in a shell, `&` lets the following steps begin while the step is running.
 */
import type { Step } from './step.js';
import { STEPS } from './steps/index.js';

export interface StepCall {
  readonly word: string;
  readonly step: Step;
  readonly argument: string;
  readonly isBackground: boolean;
}

export function parseSequence(sequence: string): StepCall[] {
  return (sequence.match(/\S+/g) ?? []).map((word) => {
    const [, name, argument = '', ampersand] = /^(.*?)(?::(.*?))?(&)?$/.exec(word) ?? [];
    const step = STEPS.find((one) => one.name === name);
    if (step === undefined) {
      throw new Error(`${word}: the steps are ${STEPS.map((one) => one.name).join(', ')}`);
    }
    if (!(step.choices ?? ['']).includes(argument)) {
      throw new Error(`${word}: ${name} takes ${step.choices?.join(' or ') ?? 'no argument'}`);
    }
    return { word, step, argument, isBackground: ampersand !== undefined };
  });
}
