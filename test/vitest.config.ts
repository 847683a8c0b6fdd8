/**
 * Four groups, one after the other, so that suites that need both cores or real processes never
 * share the machine with the rest: quick tests, then the simulator and the browser, then real processes, at last what fills the
 * machine by itself. In a group three files run at once on two cores, since many wait for a disk, a timer or an
 * election; the minute of chaos starts first of its group, because projects go by name.
 * Tests that touch no host share workers and what those have loaded: a worker of its own costs a file a
 * quarter of a second, which is more than most of them take.
 */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineConfig } from 'vitest/config'

// Workers take what is compiled from there, which halves the time to load the sources.
process.env['NODE_COMPILE_CACHE'] ??= join(tmpdir(), 'node-compile-cache')

const root = new URL('..', import.meta.url).pathname

const hostless = [
  'test/{golden,property}/**/*.test.ts',
  'test/unit/{base,core,engine,sim}/**/*.test.ts',
]

/**
 * Node itself loads sources and tests. Vitest's own loader, which only mocks would need, looks up every imported name at
 * each use.
 */
const experimental = { viteModuleRunner: false, nodeLoader: false }

/**
 * kafkajs 2.2.4 gives `setTimeout` the time since 1970 as a negative delay, of which Node 24 warns. The timers of
 * Sluice come from `systemClock`, which hands over none below zero.
 */
const execArgv = ['--disable-warning=TimeoutNegativeWarning']

/** Chromium ends all its requests when a network comes or goes, so these never run beside containers. */
const withBrowser = 'test/e2e/{access,console}.test.ts'

const alone = 'test/e2e/main-job.test.ts'

export default defineConfig({
  root,
  test: {
    maxWorkers: 3,
    projects: [
      {
        root,
        test: {
          experimental,
          name: 'pure',
          include: [...hostless],
          isolate: false,
          // Clients warn of records that are too old for their topic: such tests have many.
          execArgv: ['--disable-warning=SluiceWarning'],
          testTimeout: 30_000,
          maxWorkers: 3,
          sequence: { groupOrder: 0 },
        },
      },
      {
        root,
        test: {
          experimental,
          execArgv,
          name: 'quick',
          include: ['test/{unit,contract}/**/*.test.ts'],
          exclude: [...hostless],
          testTimeout: 30_000,
          maxWorkers: 3,
          sequence: { groupOrder: 0 },
        },
      },
      {
        root,
        test: {
          experimental,
          name: 'sim',
          include: ['test/{sim,crash}/**/*.test.ts'],
          testTimeout: 900_000,
          maxWorkers: 3,
          sequence: { groupOrder: 1 },
        },
      },
      {
        root,
        test: {
          experimental,
          execArgv,
          name: 'browser',
          globalSetup: 'test/processes/bundled.ts',
          include: [withBrowser],
          testTimeout: 480_000,
          hookTimeout: 120_000,
          maxWorkers: 3,
          sequence: { groupOrder: 1 },
        },
      },
      {
        root,
        test: {
          experimental,
          name: 'chaos',
          include: ['test/chaos/**/*.test.ts'],
          testTimeout: 480_000,
          maxWorkers: 3,
          sequence: { groupOrder: 2 },
        },
      },
      {
        root,
        test: {
          experimental,
          execArgv,
          name: 'processes',
          globalSetup: 'test/processes/bundled.ts',
          include: ['test/{e2e,gate,interop}/**/*.test.ts'],
          exclude: [alone, withBrowser],
          testTimeout: 480_000,
          hookTimeout: 120_000,
          maxWorkers: 3,
          sequence: { groupOrder: 2 },
        },
      },
      {
        root,
        test: {
          experimental,
          name: 'alone',
          include: [alone],
          testTimeout: 480_000,
          hookTimeout: 120_000,
          fileParallelism: false,
          maxWorkers: 1,
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
})
