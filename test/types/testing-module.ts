// `connectTestingModule` describes Nest's builder structurally, so that `@nestjs/testing` is no dependency.
import { Test, type TestingModule } from '@nestjs/testing';
import { connectTestingModule, MemoryMetad } from '@metad/client/testing';

export async function compileTestingModule(): Promise<TestingModule> {
  const builder = Test.createTestingModule({});
  const memory = new MemoryMetad();
  // @ts-expect-error A compiled module can no longer be connected.
  connectTestingModule(await builder.compile(), memory, 'prod');
  return connectTestingModule(builder, memory, { namespace: 'prod' }).compile();
}
