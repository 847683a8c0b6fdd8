/** Starts a node as a detached process that outlives the shell, and polls its log until it is ready. */
import { spawn } from 'node:child_process'
import { chmodSync, closeSync, openSync, readSync, statSync } from 'node:fs'
import { getCompileCacheDir } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { identify, type ProcessIdentity, stateOf } from './process-identity.ts'

/** A started process. `logStart` is the position in the log file where its output begins. */
export interface StartedNode {
  readonly identity: ProcessIdentity
  readonly logFile: string
  readonly logStart: number
}

const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const ownProgram = fileURLToPath(new URL(`../server/main.${extension}`, import.meta.url))
const logTailBytes = 16_384
const pollMs = 10

export function logFileOf(nodeDir: string): string {
  return join(nodeDir, 'node.log')
}

export function configFileOf(nodeDir: string): string {
  return join(nodeDir, 'node.properties')
}

/**
 * The configuration may contain passwords, and an older release or an editor may have left it readable by other users.
 */
function protectConfig(nodeDir: string): void {
  try {
    chmodSync(configFileOf(nodeDir), 0o600)
  } catch {
    // The node reports a missing file itself, and a file that another user owns keeps its mode.
  }
}

/**
 * Starts the node in `nodeDir`, and appends its output to its log file. `variables` are added to its environment.
 * `program` is the server's entry point.
 */
export function spawnNode(
  nodeDir: string,
  variables: Readonly<Record<string, string>> = {},
  program = ownProgram,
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
  child.on('error', () => undefined) // reported below, as a missing PID
  child.unref()
  const identity = child.pid === undefined ? undefined : identify(child.pid)
  if (identity === undefined)
    throw new Error(`The process of ${nodeDir} did not start: see ${logFile}.`)
  return { identity, logFile, logStart }
}

/**
 * Enables the compile cache before the first module loads. Node.js then need not load its type stripper, which saves 25
 * MB per node.
 */
function environment(): NodeJS.ProcessEnv {
  const cache = getCompileCacheDir() // a subdirectory of NODE_COMPILE_CACHE
  return {
    UV_THREADPOOL_SIZE: '16',
    NODE_COMPILE_CACHE: cache === undefined ? join(tmpdir(), 'node-compile-cache') : dirname(cache),
    ...process.env,
  }
}

/**
 * Resolves to true when the node prints its READY line, or to false if it is waiting for a quorum leader and
 * `hasQuorum` reports too few running voters. Rejects if the process exits first, or after `limitMs`.
 */
export async function waitForReady(
  started: StartedNode,
  { limitMs, hasQuorum }: { readonly limitMs: number; readonly hasQuorum: () => Promise<boolean> },
): Promise<boolean> {
  const deadlineMs = performance.now() + limitMs
  for (;;) {
    const isGone = stateOf(started.identity) === 'gone'
    const log = readFrom(started.logFile, started.logStart)
    if (/^sluice ready /m.test(log)) return true
    if (isGone) throw new Error(`${exitReasonOf(log)} (log: ${started.logFile})`)
    if (log.includes('quorum-without-leader') && !(await hasQuorum())) return false
    if (performance.now() > deadlineMs)
      throw new Error(
        `The node is not ready after ${limitMs / 1000} s: see ${started.logFile}, and check that the other nodes are running.`,
      )
    await pause(pollMs)
  }
}

/**
 * Whether these running voters wait for one more, which the user is about to start or must start: they are all starting,
 * or one of them is an older copy, or a second warning shows that the default wait has passed.
 */
export function isElectionDelayed(nodeDirs: readonly string[]): boolean {
  const logs = nodeDirs.map(logSinceReady)
  const warningCounts = logs.map((log) => log.split('quorum-without-leader').length - 1)
  const delay =
    Math.min(...warningCounts) > 0 || Math.max(...warningCounts) > 1
      ? /quorum-election-delayed/
      : /^(?=.*quorum-election-delayed).*stale/m
  return logs.some((log) => delay.test(log))
}

function logSinceReady(nodeDir: string): string {
  const path = logFileOf(nodeDir)
  const log = readFrom(path, Math.max(0, statSync(path).size - logTailBytes))
  return log.slice(Math.max(0, log.lastIndexOf('sluice ready ')))
}

/** Resolves to true when the process has exited, or to false after `limitMs`. */
export async function waitForExit(identity: ProcessIdentity, limitMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + limitMs
  while (stateOf(identity) !== 'gone') {
    if (performance.now() > deadlineMs) return false
    await pause(pollMs)
  }
  return true
}

/** The node's final error message, or else the last line of its log. */
function exitReasonOf(log: string): string {
  const lines = log.trimEnd().split('\n')
  const errorLine = lines.findLast((line) => line.startsWith('sluice: '))
  return (
    errorLine?.slice('sluice: '.length) ?? `The node exited during startup: ${lines.at(-1) ?? ''}`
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
