import { compileFunction } from 'node:vm';
import { transformSync } from '@swc/core';
import { readKindFiles } from '@metad/metactl/kinds/kind-files.js';
import { generateTypeScript } from '@metad/metactl/kinds/typescript.js';
import { memoryWay } from '../system/contract/ways/way.js';
import { describeManagedFields, KINDS, KINDS_FILE } from './managed-fields.suite.js';

describeManagedFields('in MemoryMetad with kinds from YAML', () => memoryWay(KINDS));

describeManagedFields('in MemoryMetad with generated kinds', () => {
  const { code } = transformSync(generateTypeScript(readKindFiles([KINDS_FILE])), {
    swcrc: false,
    module: { type: 'commonjs' },
    jsc: { parser: { syntax: 'typescript' } },
  });
  const generated = {};
  compileFunction(code, ['exports'])(generated);
  return memoryWay(generated.kinds);
});
