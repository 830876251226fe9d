const jsc = {
  target: 'es2022',
  parser: { syntax: 'typescript', decorators: true },
  transform: { decoratorMetadata: true, useDefineForClassFields: false },
};

export default {
  roots: ['src'],
  transform: { '\\.[jt]s$': ['@swc/jest', { jsc }] },
  // @metad/client loads Nest with `require`, so Jest must convert Nest's ES modules too.
  transformIgnorePatterns: ['/node_modules/(?!@nestjs/)'],
  moduleNameMapper: { '^(\\./.*)\\.js$': '$1' },
};
