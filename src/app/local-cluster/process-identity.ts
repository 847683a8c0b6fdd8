/**
 * Identifies a process by its PID and start time, because PIDs are reused. A signal is sent only if both match. Uses
 * /proc on Linux and `ps` elsewhere.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'

/** `birth` is the start time, which distinguishes the process from a later one with the same PID. */
export interface ProcessIdentity {
  readonly pid: number
  readonly birth: string
}

const pollMs = 10

export type ProcessState = 'running' | 'paused' | 'gone'

/** The identity of the process with this PID, or undefined if there is none. */
export function identify(pid: number): ProcessIdentity | undefined {
  const observed = observe(pid)
  return observed === undefined ? undefined : { pid, birth: observed.birth }
}

/** A process whose PID has been reused is `gone`. */
export function stateOf(identity: ProcessIdentity): ProcessState {
  const observed = observe(identity.pid)
  if (observed?.birth !== identity.birth) return 'gone'
  return observed.isPaused ? 'paused' : 'running'
}

/** Sends a signal to the process. Returns false if it has exited. */
export function signal(identity: ProcessIdentity, name: NodeJS.Signals): boolean {
  if (stateOf(identity) === 'gone') return false
  try {
    return process.kill(identity.pid, name)
  } catch {
    return false
  }
}

/** Waits for a signal to take effect. Resolves when the process is in `state` or has exited, or after `limitMs`. */
export async function waitForState(
  identity: ProcessIdentity,
  state: ProcessState,
  limitMs: number,
): Promise<void> {
  const deadlineMs = performance.now() + limitMs
  while (![state, 'gone'].includes(stateOf(identity)) && performance.now() < deadlineMs)
    await pause(pollMs)
}

interface ObservedProcess {
  readonly birth: string
  readonly isPaused: boolean
}

function observe(pid: number): ObservedProcess | undefined {
  return process.platform === 'linux' ? observeInProc(pid) : observeWithPs(pid)
}

function observeInProc(pid: number): ObservedProcess | undefined {
  let text: string
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch {
    return undefined
  }
  // Field 2 is the name, which may contain spaces and parentheses. Field 3 is the state, field 20 the number of
  // threads and field 22 the start time.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const [state = 'Z'] = fields
  // The state is that of the main thread. The process holds its file locks and ports until its last thread has exited.
  if (state === 'X' || (state === 'Z' && Number(fields[17] ?? 0) <= 1)) return undefined
  return { birth: `ticks:${fields[19] ?? ''}`, isPaused: state === 'T' }
}

function observeWithPs(pid: number): ObservedProcess | undefined {
  try {
    const text = execFileSync('ps', ['-o', 'state=,lstart=', '-p', String(pid)])
      .toString()
      .trim()
    const [state = 'Z'] = text
    if (state === 'Z') return undefined
    return { birth: text.slice(text.indexOf(' ')).trim(), isPaused: state === 'T' }
  } catch {
    return undefined
  }
}
