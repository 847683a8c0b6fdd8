/**
 * A short chaos run on containers, and tests of the harness itself: plans are deterministic, and a killed run is
 * cleaned up.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { chaosCampaign } from './campaign.ts'
import { faultKinds, planChaos, formatPlan } from './plan.ts'
import { openDocker } from './cluster/docker.ts'
import { until } from './until.ts'

const run = promisify(execFile)
const docker = await openDocker()
const hasDocker = typeof docker !== 'string'
// Without Docker the container tests are skipped. A run on processes is not a substitute for them.
if (!hasDocker) process.stdout.write(`containers not run: ${docker}\n`)

afterAll(async () => {
  if (hasDocker) await docker.janitor.close()
})

test.runIf(hasDocker)(
  'a container cluster loses no records under six kinds of faults',
  async () => {
    const lines: string[] = []
    const verdict = await chaosCampaign(
      {
        ...(hasDocker && { docker }),
        runCount: 1,
        seconds: 20,
        seed: 'gate-5849', // This seed plans three nodes, and all six kinds in three steps.
        kinds: ['kill', 'freeze', 'cut', 'restart', 'reset', 'corruption'],
        evidenceDirectory: join(tmpdir(), 'sluice-chaos-evidence'),
      },
      (line) => lines.push(line),
    )
    expect(verdict.failedSeeds, lines.join('\n')).toEqual([])
    expect(verdict.faults.size).toBe(6)
    expect(verdict.acknowledged).toBeGreaterThan(100)
  },
)

test('a seed determines its plan, and ten seeds cover every kind of fault', () => {
  const plan = (seed: string): ReturnType<typeof planChaos> =>
    planChaos({ seed, seconds: 120, kinds: faultKinds, isAlwaysProxied: false })
  expect(formatPlan(plan('7'))).toBe(formatPlan(plan('7')))
  expect(formatPlan(plan('7'))).not.toBe(formatPlan(plan('8')))
  const seen = new Set(
    Array.from({ length: 10 }, (_, seed) => plan(String(seed)).steps)
      .flat(2)
      .map(({ kind }) => kind),
  )
  expect([...seen].sort()).toEqual([...faultKinds].sort())
})

test('a killed run leaves no processes or files behind', { tags: 'release' }, async () => {
  await expectCleanupAfterKill(['--process'], async (name) => {
    const commands = readdirSync('/proc')
      .filter((pid) => /^\d+$/.test(pid))
      .map(commandLineOf)
    return Promise.resolve(commands.filter((command) => command.includes(name)).length)
  })
})

test.runIf(hasDocker)(
  'a killed run leaves no containers or networks behind',
  { tags: 'release' },
  async () => {
    await expectCleanupAfterKill([], async (name) => {
      const filter = ['--quiet', '--filter', `name=${name}`]
      const all = [
        await run('docker', ['ps', '--all', ...filter]),
        await run('docker', ['network', 'ls', ...filter]),
      ]
      return all.flatMap(({ stdout }) => stdout.split('\n')).filter((id) => id !== '').length
    })
  },
)

/** Kills a run once it has three nodes, and expects that nothing with its name remains after its janitor exits. */
async function expectCleanupAfterKill(
  options: readonly string[],
  count: (name: string) => Promise<number>,
): Promise<void> {
  const program = fileURLToPath(new URL('../../scripts/chaos.ts', import.meta.url))
  const args = [program, ...options, '--seconds', '60', '--seed', 'killed', '--only', 'freeze']
  const killed = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] })
  killed.stderr.pipe(process.stderr, { end: false })
  // The janitor shares this pipe, so `close` waits for it. A Docker engine stopped before that would not start again.
  const closed = once(killed, 'close')
  const name = `sluice-chaos-${killed.pid ?? 0}-`
  await until('the nodes are running', 60_000, async () =>
    (await count(name)) >= 3 ? true : undefined,
  )
  killed.kill('SIGKILL')
  await closed
  // The last processes may still be exiting.
  await until('everything is removed', 10_000, async () =>
    (await count(name)) === 0 ? true : undefined,
  )
  expect(readdirSync(tmpdir()).filter((directory) => directory.startsWith(name))).toEqual([])
}

function commandLineOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return '' // The process has exited.
  }
}
