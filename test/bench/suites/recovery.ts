/**
 * Measures recovery of a log directory after `kill -9` during appends, with 5 GB in 1,000 logs and 10 GB in 10,000. The
 * directory is opened with the same boot ID, and with a new one as after a power loss. Each time, the logs are checked
 * against the recorded acknowledgements.
 */
import { execFile, spawn } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { registerCleanup } from '../cleanup.ts'
import { median, type Row, type Suite } from '../row.ts'

const program = new URL('../recovery-process.ts', import.meta.url).pathname

interface DataSet {
  readonly logCount: number
  readonly gigabytes: number
  readonly openMsMax: number
}

interface OpenResult {
  readonly openMs: number
  readonly cpuMs: number
  readonly lost: number
}

/** Reports the recovery time and the number of acknowledged records that were lost. */
export const recovery: Suite = async ({ isQuick }) => {
  if (isQuick) return measureRecovery({ logCount: 1000, gigabytes: 0.2, openMsMax: 1000 }, 1)
  return [
    ...(await measureRecovery({ logCount: 1000, gigabytes: 5, openMsMax: 1000 }, 5)),
    ...(await measureRecovery({ logCount: 10_000, gigabytes: 10, openMsMax: 5000 }, 3)),
  ]
}

async function measureRecovery(
  { logCount, gigabytes, openMsMax }: DataSet,
  rounds: number,
): Promise<readonly Row[]> {
  const parent = await mkdtemp(join(tmpdir(), 'sluice-bench-'))
  const remove = registerCleanup(async () => rm(parent, { recursive: true, force: true }))
  const paths = [join(parent, 'data'), join(parent, 'acks')]
  try {
    await fill([...paths, String(logCount), String(gigabytes * 1e9)])
    const killed: OpenResult[] = []
    for (let left = rounds; left > 0; left--) killed.push(await open([...paths, 'fill']))
    const lostPower = await open([...paths, 'another'])
    const name = `recovery: ${gigabytes} GB in ${logCount} logs`
    const lost = [...killed, lostPower].reduce((sum, opened) => sum + opened.lost, 0)
    const openMs = median(killed.map((opened) => opened.openMs))
    const cpuMs = median(killed.map((opened) => opened.cpuMs))
    return [
      { name: `${name}, open after kill -9`, value: openMs, unit: 'ms', atMost: openMsMax },
      { name: `${name}, CPU to open`, value: cpuMs, unit: 'ms' },
      {
        name: `${name}, open after a reboot`,
        value: lostPower.openMs,
        unit: 'ms',
        atMost: openMsMax,
      },
      { name: `${name}, acknowledged and lost`, value: lost, unit: 'records', atMost: 0 },
    ]
  } finally {
    await remove()
  }
}

/** Appends until enough data is acknowledged, then kills the writer while it is still appending. */
async function fill(args: readonly string[]): Promise<void> {
  const child = spawn(process.execPath, [program, 'fill', ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exited = new Promise((resolve) => child.once('close', resolve))
  child.stdout.once('data', () => {
    child.kill('SIGKILL')
  })
  await exited
}

async function open(args: readonly string[]): Promise<OpenResult> {
  // The child exits through SIGKILL, so that the next open has the same recovery work to do.
  const output = await promisify(execFile)(process.execPath, [program, 'open', ...args]).catch(
    (cause: unknown) => cause as { readonly stdout: string },
  )
  return JSON.parse(output.stdout) as OpenResult
}
