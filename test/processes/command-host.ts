/**
 * A reusable child process that runs `sluice` commands for `command.ts`, one at a time. A short command spends 90% of
 * its time loading modules, which this process does only once. A command ends as it would in a separate process: when
 * the event loop is empty.
 */
import { Readable, Writable } from 'node:stream'

/** A command to run. */
export interface CommandRequest {
  readonly args: readonly string[]
  readonly input: string | Uint8Array
  /** Makes stdin look like a terminal, so that the command shows its prompts. */
  readonly isTyped: boolean
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
}

/** A message to the parent: one for each chunk of output, and a final one with the exit status. */
export type HostMessage =
  | { readonly type: 'output'; readonly to: 'stdout' | 'stderr'; readonly bytes: Uint8Array }
  | { readonly type: 'ended'; readonly status: number }

const [, , command = ''] = process.argv
const ownEnv = { ...process.env }
/** Node's exit status when the event loop empties while a top-level await is still pending. */
const unsettledAwaitStatus = 13

let phase: 'idle' | 'running' | 'returned' = 'idle'

process.on('message', (call) => {
  run(call as CommandRequest)
})
process.on('beforeExit', () => {
  if (phase === 'idle') return // the test process has exited, so this one does too
  const status = phase === 'returned' ? Number(process.exitCode ?? 0) : unsettledAwaitStatus
  phase = 'idle'
  for (const event of ['SIGINT', 'SIGTERM', 'uncaughtException']) process.removeAllListeners(event)
  process.channel?.ref()
  send({ type: 'ended', status })
})

function run({ args, input, isTyped, cwd, env }: CommandRequest): void {
  phase = 'running'
  process.exitCode = undefined
  process.env = { ...ownEnv, ...env }
  process.argv = [process.execPath, command, ...args]
  process.chdir(cwd)
  const stdin = Readable.from([Buffer.from(input)], { objectMode: false })
  const streams = { stdin, stdout: output('stdout'), stderr: output('stderr') }
  if (isTyped) for (const stream of [stdin, streams.stderr]) Object.assign(stream, { isTTY: true })
  for (const [name, value] of Object.entries(streams))
    Object.defineProperty(process, name, { value, configurable: true })
  process.channel?.unref()
  // The query string reloads only the main module. The modules that it imports stay cached.
  import(`${command}?${performance.now()}`).then(
    () => {
      phase = 'returned'
    },
    (cause: unknown) => {
      console.error(cause)
      process.exit(1)
    },
  )
}

function output(to: 'stdout' | 'stderr'): Writable {
  const stream = new Writable({
    write: (bytes: Uint8Array, _encoding, done) => {
      send({ type: 'output', to, bytes })
      done()
    },
  })
  return Object.assign(stream, { fd: 1 })
}

function send(message: HostMessage): void {
  process.send?.(message)
}
