/**
 * Reads and writes the bootstrap records of a new cluster, such as its first user (KIP-900, Kafka's
 * `bootstrap.checkpoint`). `sluice format` stores them in a file in the metadata directory, and the first active
 * controller appends those from its own directory to the log.
 */
import { ByteReader, ByteWriter } from '../base/bytes.ts'
import { decodeRecord, encodeRecord } from '../cluster/metadata/core/record-codec.ts'
import { type MetadataRecord } from '../cluster/metadata/core/records/record.ts'
import { StorageFault } from '../ports/fault.ts'
import { type FileStore, writeAt } from '../ports/file-store.ts'

const fileName = 'first-records'

/** The records are durable when this resolves. */
export async function writeBootstrapRecords(
  files: FileStore,
  directory: string,
  records: readonly MetadataRecord[],
): Promise<void> {
  const writer = new ByteWriter()
  for (const record of records) {
    const bytes = encodeRecord(record)
    writer.varint(bytes.length).bytes(bytes)
  }
  const file = await files.open(`${directory}/${fileName}`, { mode: 'create' })
  await writeAt(file, 0, [writer.finish()])
  await file.sync()
  await file.close()
  await files.syncDirectory(directory)
}

/** Returns no records if the file does not exist. */
export async function readBootstrapRecords(
  files: FileStore,
  directory: string,
): Promise<readonly MetadataRecord[]> {
  const path = `${directory}/${fileName}`
  if (!(await files.exists(path))) return []
  const file = await files.open(path, { mode: 'read' })
  const reader = new ByteReader(await file.read(0, await file.size()))
  await file.close()
  const records: MetadataRecord[] = []
  while (reader.remaining > 0) {
    const decoded = decodeRecord(reader.bytes(reader.count(1)))
    if (!decoded.ok) throw new StorageFault('corrupt', `${path}: ${decoded.message}`)
    records.push(decoded.record)
  }
  return records
}
