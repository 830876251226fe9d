export { SYSTEM_PARTITION } from '@metad/contract';
