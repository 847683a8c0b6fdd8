/**
 * The storage process that the crash driver starts and kills. It opens the directory on real files and LevelDB, and
 * reports its contents. On `go` it runs one of the simulator's actors (`test/sim/scenarios/storage/storage-actor.ts`) per log.
 * Commands arrive on standard input, and reports go to file descriptor 3.
 */
import { existsSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../src/base/random.ts'
import { StorageFault } from '../../src/ports/fault.ts'
import { LogDirectory } from '../../src/log/storage/log-directory.ts'
import { readRecovered } from '../sim/scenarios/storage/log-model.ts'
import { StorageActor } from '../sim/scenarios/storage/storage-actor.ts'
import { partition, topicOf } from '../sim/scenarios/storage/storage-fixture.ts'
import { withCrashInspection } from './inspect-crash.ts'
import { type WorkerConfig, writeMessage } from './protocol.ts'
import { openOptions, configOf } from './campaign-config.ts'
import { ReportingModel } from './reporting-model.ts'
import { withGroupTear } from './tear-group.ts'

/** More epochs than one cycle can use. */
const epochsPerCycle = 1000

const pipe = 3

// Node.js writes its compile cache at exit, but most workers are killed.
flushCompileCache()

const commands = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
await run(JSON.parse(await nextCommand()) as WorkerConfig).catch((cause: unknown) => {
  if (!(cause instanceof StorageFault)) throw cause
  writeMessage(pipe, { type: 'failed', message: cause.message })
})
process.exit(0)

async function nextCommand(): Promise<string> {
  const { value, done } = await commands.next()
  // The driver has exited.
  if (done === true) process.exit(0)
  return value
}

async function run({
  path,
  seed,
  cycle,
  bootId,
  clockOffsetMs,
  faultMarker,
  isHotCopy,
  tearsGroup,
  flushes,
  compactedTo,
}: WorkerConfig): Promise<void> {
  const config = configOf(seed)
  const plain = openOptions(path, config, { bootId, clockOffsetMs })
  // The inspection opens files too, and must not receive the fault.
  const options =
    faultMarker !== undefined
      ? plain
      : withCrashInspection(plain, (what) => {
          writeMessage(pipe, { type: 'did', what })
        })
  let isWorking = false
  const files = tearsGroup
    ? withGroupTear(options.ports.files, { isArmed: () => isWorking, onTorn: killAfterTear })
    : options.ports.files
  const directory = await LogDirectory.open({ ...options, ports: { ...options.ports, files } })
  const modes = flushes.map(
    (flush, log) => (isHotCopy ? flushOf(directory, log) : undefined) ?? flush,
  )
  const models = modes.map(
    (flush, log) =>
      new ReportingModel({ index: log, flush, compactedTo: compactedTo[log] ?? null }, (event) => {
        writeMessage(pipe, { type: 'event', log, event })
      }),
  )
  await reportContents(directory, models)
  await nextCommand()
  await directory.acknowledgeReport()
  isWorking = true
  const random = seededRandom(`${seed} work ${cycle}`)
  const actors = models.map((model) => actorOf(directory, model, random.fork(String(model.index))))
  const working = Promise.all(actors.map(async (actor) => actor.run()))
  await nextCommand()
  for (const actor of actors) actor.isStopped = true
  await working
  await directory.close()
  writeMessage(pipe, { type: 'closed' })

  function actorOf(
    of: LogDirectory,
    model: ReportingModel,
    actorRandom: ReturnType<typeof seededRandom>,
  ): StorageActor {
    // An earlier worker may have been killed during a change of the flush mode, so the mode is unknown.
    model.epoch = cycle * epochsPerCycle
    model.isModeKnown = false
    return new StorageActor({
      sleep: async (ms) => sleep(ms / 4),
      directory: of,
      model,
      clock: options.ports.clock,
      random: actorRandom,
      segmentBytes: config.segmentBytes,
      hasFaultOccurred: () => faultMarker !== undefined && existsSync(faultMarker),
      isMetadata: config.isMetadata,
      count: (what) => {
        writeMessage(pipe, { type: 'did', what })
      },
      onViolation: (message) => {
        writeMessage(pipe, { type: 'violated', message })
      },
    })
  }
}

function killAfterTear(): void {
  writeMessage(pipe, { type: 'did', what: 'kills before a direct write' })
  process.kill(process.pid, 'SIGKILL')
}

function flushOf(directory: LogDirectory, index: number) {
  const log = directory.find(topicOf(index), partition)
  return log && directory.copyOf(log)?.state.row.flush
}

/** Reports the recovered logs to the driver, and initializes the worker's models from them. */
async function reportContents(
  directory: LogDirectory,
  models: readonly ReportingModel[],
): Promise<void> {
  const logs = models.map(({ index }) => directory.find(topicOf(index), partition))
  const found = await Promise.all(
    logs.map(async (log) => (log === undefined ? undefined : readRecovered(log))),
  )
  writeMessage(pipe, {
    type: 'opened',
    report: directory.report,
    markedEnd: logs[0]?.markedEnd(),
    logs: found,
    flushes: models.map(({ index }) => flushOf(directory, index)),
    lastEpochs: logs.map((log) => log?.lastEpoch()),
  })
  for (const model of models) model.adopt(found[model.index])
}
