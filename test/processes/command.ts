/** Runs the `sluice` command as a user would, either in a new process or in a pooled one. */
import { type ChildProcess, fork, spawn } from 'node:child_process'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { command, reloadable } from './bundled.ts'
import type { CommandRequest, HostMessage } from './command-host.ts'

const compileCacheEnv = { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache') }

/** The exit status and output of a command. */
export interface CommandResult {
  readonly status: number | null
  readonly stdout: string
  readonly stderr: string
  readonly elapsedMs: number
}

interface Options {
  readonly input?: string | Uint8Array
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
  readonly limitMs?: number
}

/** Runs `sluice` in a new process, and resolves when it exits. */
export async function sluiceProcess(
  args: readonly string[],
  options: Options = {},
): Promise<CommandResult> {
  const { input = '', cwd, env, limitMs = 60_000 } = options
  const startedAtMs = performance.now()
  const child = spawn(process.execPath, [command, ...args], {
    stdio: ['pipe', 'pipe', 'pipe'],
    cwd,
    env: { ...compileCacheEnv, ...process.env, ...env },
    timeout: limitMs,
    killSignal: 'SIGKILL',
  })
  let stdout = ''
  let stderr = ''
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  child.stdin.on('error', () => undefined) // the command may exit without reading
  child.stdin.end(input)
  const status = await new Promise<number | null>((resolve, reject) => {
    child.on('error', reject)
    child.on('close', resolve)
  })
  return { status, stdout, stderr, elapsedMs: performance.now() - startedAtMs }
}

/** The pool of processes that are waiting for their next command. */
const idle: ChildProcess[] = []

/**
 * Runs `sluice` in a pooled process, which takes a tenth of the time, and resolves when the command ends. Use
 * `sluiceProcess` to test the behaviour of the process itself. Throws if the process crashes. The status is null if the
 * command exceeds `limitMs`.
 */
export async function sluice(
  args: readonly string[],
  options: Options & Partial<Pick<CommandRequest, 'isTyped'>> = {},
): Promise<CommandResult> {
  const { input = '', isTyped = false, cwd = process.cwd(), env = {}, limitMs = 60_000 } = options
  const startedAtMs = performance.now()
  const host = idle.pop() ?? startHost()
  // A pooled process has the environment from when it started, so pass the current one.
  const currentEnv = { ...(process.env as Record<string, string>), ...env }
  const texts = { stdout: '', stderr: '' }
  const limit = setTimeout(() => host.kill('SIGKILL'), limitMs)
  // A node writes its log directly to the file descriptor, bypassing `process.stderr`.
  host.stderr?.on('data', (chunk: Buffer) => (texts.stderr += chunk.toString()))
  const status = await new Promise<number | null>((resolve) => {
    host.on('message', (message: HostMessage) => {
      if (message.type === 'output') texts[message.to] += Buffer.from(message.bytes).toString()
      else resolve(message.status)
    })
    host.on('exit', resolve)
    host.send({ args, input, isTyped, cwd, env: currentEnv } satisfies CommandRequest)
  })
  clearTimeout(limit)
  await nextTurn() // lets log output that came with the last message arrive
  for (const event of ['message', 'exit']) host.removeAllListeners(event)
  host.stderr?.removeAllListeners('data')
  if (host.signalCode !== null && !host.killed)
    throw new Error(`sluice ${args[0] ?? ''} ended with ${host.signalCode}: ${texts.stderr.trim()}`)
  if (host.connected) idle.push(host)
  return { status, ...texts, elapsedMs: performance.now() - startedAtMs }
}

/** Starts a process for the pool. It does not keep the test process alive, and exits with it. */
function startHost(): ChildProcess {
  const host = fork(fileURLToPath(new URL('command-host.ts', import.meta.url)), [reloadable], {
    execArgv: [],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    serialization: 'advanced',
    env: { ...compileCacheEnv, ...process.env },
  })
  host.unref()
  host.channel?.unref()
  if (host.stderr instanceof Socket) host.stderr.unref()
  return host
}
