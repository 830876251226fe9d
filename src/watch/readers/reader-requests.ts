export { ReaderRequests } from '@metad/state-machine';
