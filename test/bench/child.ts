/** Runs child processes with a timeout, and kills them if the benchmark exits first. */
import { spawn, type ChildProcess } from 'node:child_process'
import { registerCleanup } from './cleanup.ts'
import { cpuSeconds } from './proc.ts'
import { cachedDownload } from '../interop/download-cache.ts'

/** The output and CPU time of a child process that has exited. */
export interface ChildResult {
  readonly stdout: string
  readonly stderr: string
  readonly cpuSeconds: number
}

/** Runs a program to completion. Throws if it fails or exceeds the time limit. */
export async function run(
  command: string,
  args: readonly string[],
  options: { readonly limitSeconds: number; readonly what: string },
): Promise<ChildResult> {
  const child = spawn(command, [...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: Math.ceil(options.limitSeconds * 1000),
    killSignal: 'SIGKILL',
  })
  const cleanUp = registerCleanup(async () => stopChild(child))
  let cpuUsed = 0
  const sampler = setInterval(() => {
    if (child.pid !== undefined && child.exitCode === null)
      cpuUsed = sampleCpuSeconds(child.pid, cpuUsed)
  }, 200)
  let stdout = ''
  let stderr = ''
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  try {
    const status = await new Promise<number | null>((resolve, reject) => {
      child.on('error', reject)
      child.on('close', resolve)
    })
    if (status === 0) return { stdout, stderr, cpuSeconds: cpuUsed }
    const reason = status === null ? `timed out after ${options.limitSeconds} s` : 'failed'
    throw new Error(`${options.what} ${reason}:\n${(stderr + stdout).slice(-2000)}`)
  } finally {
    clearInterval(sampler)
    await cleanUp()
  }
}

/** Sends SIGTERM, then SIGKILL after the timeout. With a timeout of 0, sends SIGKILL immediately. */
export async function stopChild(child: ChildProcess, timeoutMs = 0): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return
  const exited = new Promise((resolve) => child.once('exit', resolve))
  child.kill(timeoutMs > 0 ? 'SIGTERM' : 'SIGKILL')
  const killTimer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
  await exited
  clearTimeout(killTimer)
}

function sampleCpuSeconds(pid: number, previous: number): number {
  try {
    return cpuSeconds([pid])
  } catch {
    return previous // The process has just exited.
  }
}

/** Installs npm packages into the cache on first use, and returns their directory. */
export async function installPackages(packages: readonly string[]): Promise<string> {
  return cachedDownload(packages.join('-'), async (directory) => {
    const flags = ['--prefix', directory, '--no-audit', '--no-fund', '--ignore-scripts']
    const what = `installing ${packages.join(' and ')}`
    return run('npm', ['install', ...flags, ...packages], { limitSeconds: 300, what })
  })
}
