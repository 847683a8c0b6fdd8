/** Tests `npm run sim -- --fresh` as a child process, with a mutant that makes some seeds fail. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { type Mutant } from './mutants/mutant.ts'

const root = new URL('../../', import.meta.url).pathname

/** Odd seeds report a violation, and every fourth seed exits its process. */
const failingSeeds: Mutant = {
  name: 'odd seeds report a violation',
  file: 'test/sim/scenarios/raft/run-raft-seed.ts',
  find: 'return Promise.resolve(world.run())',
  replacement: `if (options.seed % 4 === 2) globalThis.process.exit(9)
    const violations = options.seed % 2 === 1 ? [{ rule: 'ODD', message: 'it is odd' }] : []
    return { ...world.run(), violations }`,
  scenario: 'raft',
  seedCountMax: 8,
}

// The parent process only forks workers. It loads the scenario anyway, because `inject.ts` fails if its edit is unused.
const imports = [
  '--import',
  new URL('mutants/inject.ts', import.meta.url).href,
  '--import',
  `${root}${failingSeeds.file}`,
]
const sim = [...imports, 'scripts/sim.ts', '--fresh', '--scenario', 'raft']
const env = {
  PATH: process.env['PATH'],
  NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
  SLUICE_SIM_MUTANT: JSON.stringify(failingSeeds),
}

test('--fresh continues after a failure, and ends with the seed count and replay commands', () => {
  const { status, stdout } = spawnSync(process.execPath, [...sim, '--seeds', '8'], {
    cwd: root,
    encoding: 'utf8',
    env,
  })
  expect(status).toBe(1)
  const ending = stdout.slice(stdout.lastIndexOf(' breaks '))
  const seeds = [...stdout.matchAll(/^raft (\d+) breaks (\w+): /gmu)].map(([, seed, rule]) => {
    const replay = `npm run sim -- --scenario raft --seed ${seed ?? ''}`
    expect(ending).toContain(`\n${rule ?? ''}, replay: ${replay}\n`)
    return [Number(seed) % 4, rule]
  })
  expect(seeds.toSorted()).toEqual([
    ...[1, 1].map((rest) => [rest, 'ODD']),
    ...[2, 2].map((rest) => [rest, 'process']),
    ...[3, 3].map((rest) => [rest, 'ODD']),
  ])
  expect(stdout.trimEnd().split('\n').at(-1)).toMatch(
    /^sim: 8 fresh seeds in \d+ s: 6 broke a rule, first \w+, replay: npm .* --seed \d+$/u,
  )
})

test.each(['SIGINT', 'SIGTERM'])(
  '%s ends --fresh with the seed count, and interrupted seeds do not count as failures',
  async (signal) => {
    const child = spawn(process.execPath, [...sim, '--minutes', '5'], {
      cwd: root,
      env,
      detached: true,
    })
    let stdout = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text))
    const closed = once(child, 'close')
    await once(child.stdout, 'data')
    // A terminal and `timeout` send it to the entire process group.
    process.kill(-Number(child.pid), signal)
    expect(await closed).toEqual([1, null])
    expect(stdout).not.toContain(signal)
    expect(stdout.trimEnd().split('\n').at(-1)).toMatch(/^sim: \d+ fresh seeds in \d+ s: /u)
  },
)

test('a worker that dies before it receives its seed is reported, and the run continues', () => {
  const killsWorkers: Mutant = {
    ...failingSeeds,
    file: 'scripts/sim/fresh-seeds.ts',
    find: 'const beganAtMs = performance.now()',
    replacement: `worker.kill('SIGKILL')
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
      const beganAtMs = performance.now()`,
  }
  const { stdout } = spawnSync(process.execPath, [...sim, '--seeds', '3'], {
    cwd: root,
    encoding: 'utf8',
    env: { ...env, SLUICE_SIM_MUTANT: JSON.stringify(killsWorkers) },
  })
  expect(stdout).toMatch(/\nsim: 3 fresh seeds in \d+ s: 3 broke a rule, first process, .*\n$/u)
})
