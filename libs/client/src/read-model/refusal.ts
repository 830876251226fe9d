import { MetadError } from '@metad/contract';

export const refusal = (message: string): MetadError =>
  new MetadError('RULE_VIOLATED', message, { rule: 'read-model-state' });
