/**
 * Starts a node as a process of its own, which goes on when the shell ends, and follows its log until it is
 * ready.
 */
import { spawn } from 'node:child_process'
import { chmodSync, closeSync, openSync, readSync, statSync } from 'node:fs'
import { getCompileCacheDir } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { identify, type ProcessIdentity, stateOf } from './process-identity.ts'

/** A process that was started, and the position in its log file where its lines begin. */
export interface StartedNode {
  readonly identity: ProcessIdentity
  readonly logFile: string
  readonly logStart: number
}

const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = fileURLToPath(new URL(`../server/main.${extension}`, import.meta.url))
const pollMs = 10

/** Path of a node's log. */
export function logFileOf(nodeDir: string): string {
  return join(nodeDir, 'node.log')
}

/** Path of a node's configuration. */
export function configFileOf(nodeDir: string): string {
  return join(nodeDir, 'node.properties')
}

/** The configuration may hold passwords, and an older release or an editor may have left it readable for other users. */
function protectConfig(nodeDir: string): void {
  try {
    chmodSync(configFileOf(nodeDir), 0o600)
  } catch {
    // The node reports a missing file itself, and a file of another user keeps its mode.
  }
}

/**
 * Starts the node of a directory, and appends its output to its log file. `variables` are added to its
 * environment.
 */
export function spawnNode(
  nodeDir: string,
  variables: Readonly<Record<string, string>> = {},
): StartedNode {
  protectConfig(nodeDir)
  const logFile = logFileOf(nodeDir)
  const output = openSync(logFile, 'a')
  const logStart = statSync(logFile).size
  const child = spawn(process.execPath, [program, '--config', configFileOf(nodeDir)], {
    detached: true,
    stdio: ['ignore', output, output],
    env: { ...environment(), ...variables },
  })
  closeSync(output)
  child.on('error', () => undefined) // handled below: there is no process to identify
  child.unref()
  const identity = child.pid === undefined ? undefined : identify(child.pid)
  if (identity === undefined)
    throw new Error(`The process of ${nodeDir} did not start: see ${logFile}.`)
  return { identity, logFile, logStart }
}

/**
 * Turns the compile cache on from the first module on: so Node need not load the code that strips types,
 * which saves 25 MB for each node.
 */
function environment(): NodeJS.ProcessEnv {
  const cache = getCompileCacheDir() // below the folder that the variable names
  return {
    UV_THREADPOOL_SIZE: '16',
    NODE_COMPILE_CACHE: cache === undefined ? join(tmpdir(), 'node-compile-cache') : dirname(cache),
    ...process.env,
  }
}

/**
 * Resolves with true when the node prints its READY line, and with false when it waits for other voters of
 * which too few run, as `hasQuorum` says. Rejects when the process ends before, or after `limitMs`.
 */
export async function waitForReady(
  started: StartedNode,
  { limitMs, hasQuorum }: { readonly limitMs: number; readonly hasQuorum: () => Promise<boolean> },
): Promise<boolean> {
  const limitAtMs = performance.now() + limitMs
  for (;;) {
    const isGone = stateOf(started.identity) === 'gone'
    const log = readFrom(started.logFile, started.logStart)
    if (/^sluice ready /m.test(log)) return true
    if (isGone) throw new Error(`${reasonIn(log)} (log: ${started.logFile})`)
    if (log.includes('quorum-without-leader') && !(await hasQuorum())) return false
    if (performance.now() > limitAtMs)
      throw new Error(
        `The node is not ready after ${limitMs / 1000} s: see ${started.logFile}, and check that the other nodes are running.`,
      )
    await pause(pollMs)
  }
}

/** Resolves with true when the process has ended, and with false after `limitMs`. */
export async function waitForEnd(identity: ProcessIdentity, limitMs: number): Promise<boolean> {
  const limitAtMs = performance.now() + limitMs
  while (stateOf(identity) !== 'gone') {
    if (performance.now() > limitAtMs) return false
    await pause(pollMs)
  }
  return true
}

/** The sentence with which a node gave up, else the last line of its log. */
function reasonIn(log: string): string {
  const lines = log.trimEnd().split('\n')
  const sentence = lines.findLast((line) => line.startsWith('sluice: '))
  return (
    sentence?.slice('sluice: '.length) ?? `The node exited during startup: ${lines.at(-1) ?? ''}`
  )
}

function readFrom(path: string, start: number): string {
  const length = statSync(path).size - start
  if (length <= 0) return ''
  const bytes = Buffer.alloc(length)
  const file = openSync(path, 'r')
  try {
    return bytes.toString('utf8', 0, readSync(file, bytes, 0, length, start))
  } finally {
    closeSync(file)
  }
}
