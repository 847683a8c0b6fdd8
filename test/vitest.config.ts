/**
 * Two kinds of tests. Those of the project `computing` take only processor time: no clock of the machine decides them. The gate
 * (`scripts/check.ts`) runs them with what the others leave of the processors, which wait much for disks, timers and elections.
 * Those others come in groups, one after the other. In a group three files run at once on two cores; the run of chaos starts
 * first of its group, because projects go by name.
 *
 * Files share workers, and with them the loaded modules and the code that V8 has optimised: a worker of its own would cost a file
 * more than most of them take. So a test leaves the process as it found it.
 */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'

// Workers take what is compiled from there, which halves the time to load the sources.
process.env['NODE_COMPILE_CACHE'] ??= join(tmpdir(), 'node-compile-cache')

const root = new URL('..', import.meta.url).pathname

const computing = [
  'test/{golden,property,sim}/**/*.test.ts',
  'test/unit/{base,core,engine,sim}/**/*.test.ts',
]

/** Tests of the checks themselves: injected bugs must be caught. They only compute, but are not part of the fast tier. */
const checks = ['test/gate/**/*.test.ts', 'test/sim/mutants.test.ts']

/** Chromium ends all its requests when a network comes or goes, so these never run beside containers. */
const withBrowser = 'test/e2e/{access,console}.test.ts'

/** It fills the machine by itself. */
const alone = 'test/e2e/main-job.test.ts'

const computingOptions = {
  maxWorkers: 2,
  hookTimeout: 480_000,
  // Clients warn of records that are too old for their topic: such tests have many.
  execArgv: ['--disable-warning=SluiceWarning', '--min-semi-space-size=32'],
}

const bundled = 'test/processes/bundled.ts'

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
      maxWorkers: 3,
      isolate: false,
      restoreMocks: true,
      testTimeout: 480_000,
      hookTimeout: 120_000,
      // Node itself loads sources and tests. Vitest's loader, which only mocks need, looks up every imported name at each use.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      // kafkajs 2.2.4 gives `setTimeout` a negative delay, of which Node 24 warns. `systemClock` hands over none below zero.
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
      project('computing', 1, { include: computing, exclude: checks, ...computingOptions }),
      project('chaos', 2, { include: ['test/chaos/**/*.test.ts'] }),
      project('processes', 2, {
        globalSetup: bundled,
        include: ['test/{e2e,interop}/**/*.test.ts'],
        exclude: [alone, withBrowser],
      }),
      project('browser', 3, { globalSetup: bundled, include: [withBrowser] }),
      project('crash', 3, { include: ['test/crash/**/*.test.ts'] }),
      project('quick', 3, {
        include: ['test/{unit,contract}/**/*.test.ts'],
        exclude: computing,
        testTimeout: 30_000,
      }),
      project('alone', 4, { globalSetup: bundled, include: [alone] }),
    ],
  },
})
