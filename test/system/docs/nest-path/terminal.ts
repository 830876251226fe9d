import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';

/** A command in a terminal of its own. Like a shell's job, it is a process group. */
export class Terminal extends ProcessUnderTest {
  constructor(folder: string, command: string, env: NodeJS.ProcessEnv) {
    super('-c', [`cd "$0" && exec ${command}`, folder], env, 'setsid', ['bash']);
  }

  /** Presses Ctrl-C, and waits until every process that has the terminal's output has ended. */
  async interrupt(): Promise<void> {
    try {
      process.kill(-this.pid, 'SIGINT');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
    await this.exited();
  }
}
