/**
 * A watchdog that finds out why a process is still running after everything was closed. It runs on a worker thread,
 * because the main thread may be stuck in an infinite loop.
 */
import { mkdirSync, writeFileSync, writeSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { isMainThread, Worker, workerData } from 'node:worker_threads'

const profileMs = 1000

interface WatchdogOptions {
  readonly directory: string
  readonly timeoutMs: number
}

/**
 * If the process is still running after the timeout, which by default suits a call once everything is closed, the
 * watchdog writes a CPU profile of the main thread to the directory and kills the process.
 */
export function startExitWatchdog(directory: string, timeoutMs = 10_000): void {
  const options: WatchdogOptions = { directory, timeoutMs }
  new Worker(fileURLToPath(import.meta.url), { workerData: options, execArgv: [] }).unref()
}

if (!isMainThread) {
  const { directory, timeoutMs } = workerData as WatchdogOptions // Only `startExitWatchdog` starts this worker.
  await pause(timeoutMs)
  setInterval(() => undefined, profileMs) // An inspector session does not keep its thread alive.
  const session = new Session()
  session.connectToMainThread()
  await session.post('Profiler.enable')
  await session.post('Profiler.start')
  await pause(profileMs)
  const { profile } = await session.post('Profiler.stop')
  mkdirSync(directory, { recursive: true })
  const path = join(directory, 'leftovers.cpuprofile')
  writeFileSync(path, JSON.stringify(profile))
  // A worker's `process.stderr` goes through the main thread, which may be stuck.
  writeSync(2, `chaos: the process did not exit: see the CPU profile in ${path}\n`)
  process.kill(process.pid, 'SIGKILL')
}
