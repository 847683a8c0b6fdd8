/**
 * Runs `sluice` commands for `command.ts`, one after the other in this process: nine tenths of a short command's time
 * goes into loading modules, which happens here once. A command ends as it would in a process of its own: when
 * nothing is left for the event loop to wait for.
 */
import { Readable, Writable } from 'node:stream'

/** A command to run. */
export interface Call {
  readonly args: readonly string[]
  readonly input: string | Uint8Array
  /** The input seems to come from a terminal, so the command asks its questions. */
  readonly isTyped: boolean
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
}

/** Sent for each piece of output, and at last with the exit status. */
export type Said =
  | { readonly type: 'output'; readonly to: 'stdout' | 'stderr'; readonly bytes: Uint8Array }
  | { readonly type: 'ended'; readonly status: number }

const [, , command = ''] = process.argv
const ownEnv = { ...process.env }
/** The status of a Node process whose main module still waits when nothing is left that it could wait for. */
const neverSettled = 13

let phase: 'idle' | 'running' | 'returned' = 'idle'

process.on('message', (call) => {
  run(call as Call)
})
process.on('beforeExit', () => {
  if (phase === 'idle') return // the test has ended, and this process does, too
  const status = phase === 'returned' ? Number(process.exitCode ?? 0) : neverSettled
  phase = 'idle'
  for (const event of ['SIGINT', 'SIGTERM', 'uncaughtException']) process.removeAllListeners(event)
  process.channel?.ref()
  say({ type: 'ended', status })
})

function run({ args, input, isTyped, cwd, env }: Call): void {
  phase = 'running'
  process.exitCode = undefined
  process.env = { ...ownEnv, ...env }
  process.argv = [process.execPath, command, ...args]
  process.chdir(cwd)
  const stdin = Readable.from([Buffer.from(input)], { objectMode: false })
  if (isTyped) Object.assign(stdin, { isTTY: true })
  const streams = { stdin, stdout: output('stdout'), stderr: output('stderr') }
  for (const [name, value] of Object.entries(streams))
    Object.defineProperty(process, name, { value, configurable: true })
  process.channel?.unref()
  // Only the main module is loaded anew; those that it shares with the calls before stay.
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
      say({ type: 'output', to, bytes })
      done()
    },
  })
  return Object.assign(stream, { fd: 1 })
}

function say(said: Said): void {
  process.send?.(said)
}
