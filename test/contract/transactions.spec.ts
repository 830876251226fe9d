import { memoryWay } from '../system/contract/ways/way.js';
import { KINDS } from './managed-fields.suite.js';
import { describeTransactions } from './transactions.suite.js';

describeTransactions('in MemoryMetad', () => memoryWay(KINDS));
