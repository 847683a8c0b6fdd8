/** Durability bugs to inject into the workers of the crash cycles. The driver must detect each of them. */
import { type Mutant } from '../sim/mutants/mutant.ts'

export type CrashMutant = Pick<Mutant, 'name' | 'file' | 'find' | 'replacement'>

export const crashMutants: readonly CrashMutant[] = [
  {
    name: 'appends are acknowledged before they are durable',
    file: 'src/host/system/files/system-file-store.ts',
    find: '(isDurable ? constants.O_DSYNC : 0)',
    replacement: '0',
  },
  {
    name: 'the directory of a new segment file is not synced',
    file: 'src/log/storage/files/segment-files.ts',
    find: `await file.sync()
      await this.#directorySync.run()`,
    replacement: 'await file.sync()',
  },
  {
    name: 'the directory of a new journal file is not synced',
    file: 'src/log/storage/journal/journal-ring.ts',
    find: `await file.sync()
      await this.#deps.fileStore.syncDirectory(this.#directory)`,
    replacement: 'await file.sync()',
  },
  {
    name: 'the commit mark is written before the group that it covers',
    file: 'src/log/storage/journal/group-commit.ts',
    find: '    this.#inFlight = group\n',
    replacement: `    this.#inFlight = group
    if (this.ring.mode === 'ack') void this.#writeMark(group)
`,
  },
  {
    name: 'recovered journal files are treated as durable without a sync',
    file: 'src/log/storage/recovery/recovery.ts',
    find: 'async ({ file }) => file.file.sync()',
    replacement: 'async ({ file }) => file.file.size()',
  },
  {
    name: 'recovery syncs the bytes of a failed sync without writing them again',
    file: 'src/log/storage/recovery/recovery.ts',
    find: 'await writeAt(file, position, [bytes])',
    replacement: '',
  },
  {
    name: 'the table rows of a checkpoint are not synced before the journal is reused',
    file: 'src/log/storage/table/segment-table.ts',
    find: 'await this.store.batch(operations, { sync: true })',
    replacement: 'await this.store.batch(operations, { sync: false })',
  },
  {
    name: 'table rows reference checkpointed bytes before those bytes are synced',
    file: 'src/log/storage/files/shared-writer.ts',
    find: 'if (isDurable) await handle.file.sync()',
    replacement: '',
  },
  {
    name: 'the next journal generation does not record the last group that recovery kept',
    file: 'src/log/storage/journal/journal-ring.ts',
    find: 'this.#keptThrough = recovered.lastGroup',
    replacement: 'this.#keptThrough = Infinity',
  },
  {
    name: 'recovery keeps a torn group whose direct writes are incomplete',
    file: 'src/log/storage/recovery/read-journal.ts',
    find: '(await groupBodiesAreValid(group)) && (await context.rangesAreValid(group))',
    replacement: 'await groupBodiesAreValid(group)',
  },
  {
    name: 'a journal file is reused before the commit mark allows it',
    file: 'src/log/storage/journal/journal-ring.ts',
    find: `    await this.#deps.mark.writeBoth()
    this.#generations.splice`,
    replacement: '    this.#generations.splice',
  },
]
