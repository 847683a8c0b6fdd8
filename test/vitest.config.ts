/**
 * The Vitest projects. Tests in `computing` are CPU-bound and do not depend on the host's clock. CI
 * (`scripts/check.ts`) runs them on the CPU time left over by the other tests, which mostly wait for disks, timers and
 * elections. Those other projects are stages, which CI runs one after another. A cluster uses CPU time for as long as it
 * runs, so its test costs more when other tests slow it down. The chaos and upgrade tests, whose clusters are under
 * constant load, therefore run one file at a time, `processes` runs two, and the rest run three.
 *
 * Test files share workers, and with them the loaded modules and the code that V8 has optimised, because a fresh worker
 * costs more than most files take to run. Every test must therefore leave the process as it found it.
 */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { computingFlags } from './tuning/node-flags.ts'

// Workers share this compile cache, which halves the time to load the sources.
process.env['NODE_COMPILE_CACHE'] ??= join(tmpdir(), 'node-compile-cache')

const root = new URL('..', import.meta.url).pathname

const computing = [
  'test/{golden,property,sim}/**/*.test.ts',
  'test/unit/**/core/**/*.test.ts',
  'test/{unit,integration}/{base,config,ports,runtime,cluster,log,client,node,migrate,sim,testkit/sim}/**/*.test.ts',
  'test/integration/features/*/*.test.ts',
  'test/integration/features/*/{backup,client,schedule,share,tiered}/**/*.test.ts',
  'test/soak/checkers.test.ts',
]

/** Tests of the checks themselves, which must catch injected bugs. They are CPU-bound, and are not part of the fast tier. */
const checks = ['test/static-checks/**/*.test.ts', 'test/sim/mutants.test.ts']

/**
 * Chromium aborts all requests when a network interface appears or disappears, so these tests never run alongside
 * containers.
 */
const withBrowser = 'test/e2e/{access,console*}.test.ts'

/** This test saturates the host, so it runs alone. */
const alone = 'test/e2e/failover-demo.test.ts'

/** Periodic work adds to these counts when requests are slow, so this test runs alone too, and last. */
const workCounts = 'test/e2e/work-counts.test.ts'

const upgrade = 'test/e2e/upgrade.test.ts'

const formats = 'test/e2e/{stored-formats,migration}.test.ts'

/** Tests with downloaded programs: Kafka's Java client, Helm, and other versions of Node.js. */
const clients = [
  'test/interop/{java-client,helm-chart,untested-node}.test.ts',
  'test/e2e/installed-client.test.ts',
]

/** Campaigns that run before a release, and not in CI. */
const long = [
  'test/soak/soak.test.ts',
  'test/sim/year.test.ts',
  'test/chaos/faults/operator-faults.test.ts',
]

const computingOptions = {
  maxWorkers: 2,
  hookTimeout: 480_000,
  execArgv: [
    // These tests inject faults, of which clients without a logger warn.
    '--disable-warning=SluiceWarning',
    ...computingFlags,
  ],
}

const bundled = 'test/processes/bundled.ts'

/** The other projects, which apply load or count work, run nodes with the product's compiler flags. */
const functionalOptions = {
  globalSetup: bundled,
  env: { TEMPORARY_NODE_PRELOAD: join(root, 'test/tuning/late-optimizer.cjs') },
}

function project(
  name: string,
  groupOrder: number,
  options: TestProjectInlineConfiguration['test'],
): TestProjectInlineConfiguration {
  return {
    root,
    test: {
      name,
      sequence: { groupOrder },
      tags: [{ name: 'release', description: 'Too slow for CI. See sample.ts.' }],
      maxWorkers: 3,
      isolate: false,
      restoreMocks: true,
      // Watch mode needs the import graph, which this hides from Vitest.
      setupFiles: process.argv.includes('run') ? ['test/tuning/fast-resolve.ts'] : [],
      testTimeout: 480_000,
      hookTimeout: 120_000,
      // Node loads sources and tests natively. Vitest's loader, which only mocks need, looks up each imported name on
      // every use.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      // kafkajs 2.2.4 passes a negative delay to `setTimeout`, which Node warns about. `systemClock` never passes
      // one.
      execArgv: ['--disable-warning=TimeoutNegativeWarning'],
      ...options,
    },
  }
}

export default defineConfig({
  root,
  test: {
    projects: [
      project('checks', 1, { include: checks, ...computingOptions }),
      project('computing', 1, {
        include: computing,
        exclude: [...checks, ...long],
        ...computingOptions,
      }),
      project('chaos', 2, { include: ['test/chaos/**/*.test.ts'], exclude: long, maxWorkers: 1 }),
      project('upgrade', 2, { globalSetup: bundled, include: [upgrade], maxWorkers: 1 }),
      project('long', 2, { globalSetup: bundled, include: long, maxWorkers: 1 }),
      project('formats', 2, { globalSetup: bundled, include: [formats], maxWorkers: 2 }),
      project('clients', 3, { globalSetup: bundled, include: clients, maxWorkers: 2 }),
      project('processes', 3, {
        ...functionalOptions,
        include: ['test/{e2e,interop}/**/*.test.ts'],
        exclude: [alone, workCounts, upgrade, withBrowser, formats, ...clients],
        maxWorkers: 2,
      }),
      project('browser', 4, { ...functionalOptions, include: [withBrowser] }),
      project('crash', 4, { include: ['test/crash/**/*.test.ts'] }),
      project('quick', 4, {
        include: ['test/{unit,integration,contract,capacity}/**/*.test.ts'],
        exclude: computing,
        testTimeout: 30_000,
      }),
      project('failover', 5, { globalSetup: bundled, include: [alone] }),
      project('work', 6, { globalSetup: bundled, include: [workCounts] }),
    ],
  },
})
