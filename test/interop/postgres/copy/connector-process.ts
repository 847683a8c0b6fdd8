/** A connector in a process, which the test kills and starts again as a supervisor would. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { command } from '../../../processes/bundled.ts'

export class ConnectorProcess {
  readonly #argumentsOf: () => readonly string[]
  readonly #log: (line: string) => void
  #child: ChildProcess | undefined
  #failure: string | undefined

  constructor(argumentsOf: () => readonly string[], log: (line: string) => void) {
    this.#argumentsOf = argumentsOf
    this.#log = log
  }

  /** The last error output of a process that has exited on its own. */
  get failure(): string | undefined {
    return this.#failure
  }

  /** Does nothing if it is running. */
  start(): void {
    if (this.#child !== undefined) return
    const child = spawn(process.execPath, [command, ...this.#argumentsOf()])
    let errors = ''
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => {
        if (stream === child.stderr) errors = (errors + text).slice(-3000)
        this.#log(text.trimEnd())
      })
    child.on('close', () => {
      if (this.#child !== child) return
      this.#child = undefined
      this.#failure = errors
    })
    this.#child = child
    this.#failure = undefined
  }

  async kill(): Promise<void> {
    const child = this.#child
    if (child?.exitCode !== null) return
    this.#child = undefined
    if (child.kill('SIGKILL')) await once(child, 'exit')
  }
}
