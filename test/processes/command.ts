/** Runs the `sluice` command as a user would. */
import { type ChildProcess, fork, spawn } from 'node:child_process'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { command } from './bundled.ts'
import type { Call, Said } from './command-host.ts'

const compiled = { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache') }

/** How a command ended. */
export interface Ended {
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

/** Starts `sluice` with arguments as a process of its own; resolves when it has ended. */
export async function sluiceProcess(
  args: readonly string[],
  options: Options = {},
): Promise<Ended> {
  const { input = '', cwd, env, limitMs = 60_000 } = options
  const startedAtMs = performance.now()
  const child = spawn(process.execPath, [command, ...args], {
    stdio: ['pipe', 'pipe', 'pipe'],
    cwd,
    env: { ...compiled, ...process.env, ...env },
    timeout: limitMs,
    killSignal: 'SIGKILL',
  })
  let stdout = ''
  let stderr = ''
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  child.stdin.on('error', () => undefined) // it may end without reading
  child.stdin.end(input)
  const status = await new Promise<number | null>((resolve, reject) => {
    child.on('error', reject)
    child.on('close', resolve)
  })
  return { status, stdout, stderr, elapsedMs: performance.now() - startedAtMs }
}

/** Processes that have run commands and wait for the next one. */
const idle: ChildProcess[] = []

/**
 * Runs `sluice` with arguments in a process that may have run others before, which takes a tenth of the time; resolves
 * when the command has ended. `sluiceProcess` is for what concerns the process itself.
 */
export async function sluice(
  args: readonly string[],
  options: Options & Partial<Pick<Call, 'isTyped'>> = {},
): Promise<Ended> {
  const { input = '', isTyped = false, cwd = process.cwd(), env = {}, limitMs = 60_000 } = options
  const startedAtMs = performance.now()
  const host = idle.pop() ?? startHost()
  // A kept process has the environment of the time when it was started.
  const present = { ...(process.env as Record<string, string>), ...env }
  const texts = { stdout: '', stderr: '' }
  const limit = setTimeout(() => host.kill('SIGKILL'), limitMs)
  // The log of a node, which goes past `process.stderr`.
  host.stderr?.on('data', (chunk: Buffer) => (texts.stderr += chunk.toString()))
  const status = await new Promise<number | null>((resolve) => {
    host.on('message', (said: Said) => {
      if (said.type === 'output') texts[said.to] += Buffer.from(said.bytes).toString()
      else resolve(said.status)
    })
    host.on('exit', resolve)
    host.send({ args, input, isTyped, cwd, env: present } satisfies Call)
  })
  clearTimeout(limit)
  await nextTurn() // for a log that came with the last message
  for (const event of ['message', 'exit']) host.removeAllListeners(event)
  host.stderr?.removeAllListeners('data')
  if (host.connected) idle.push(host)
  return { status, ...texts, elapsedMs: performance.now() - startedAtMs }
}

/** Starts a process for commands. It does not keep this one running, and ends with it. */
function startHost(): ChildProcess {
  const host = fork(fileURLToPath(new URL('command-host.ts', import.meta.url)), [command], {
    execArgv: [],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    serialization: 'advanced',
    env: { ...compiled, ...process.env },
  })
  host.unref()
  host.channel?.unref()
  if (host.stderr instanceof Socket) host.stderr.unref()
  return host
}
