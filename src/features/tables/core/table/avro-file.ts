/** Avro's object container file, uncompressed, and the parts of Avro schemas that Iceberg's manifests use. */
import { equalBytes, MalformedBytesError, utf8 } from '../../../../base/bytes.ts'
import { AvroInput, AvroOutput } from '../../../schemas/core/index.ts'

const magic = utf8('Obj\u0001')
/** Readers only use the marker to check a block's end, because they never split a manifest. */
const syncMarker = utf8('sluice.iceberg.1')

export function writeAvroFile<T>(
  header: { readonly schema: unknown; readonly metadata: Readonly<Record<string, string>> },
  items: readonly T[],
  write: (output: AvroOutput, item: T) => void,
): Uint8Array {
  const file = new AvroOutput()
  const metadata = {
    ...header.metadata,
    'avro.schema': JSON.stringify(header.schema),
    'avro.codec': 'null',
  }
  file.fixed(magic)
  writeArray(file, Object.entries(metadata), ([key, value]) => {
    file.string(key)
    file.bytes(utf8(value))
  })
  file.fixed(syncMarker)
  if (items.length === 0) return file.written()
  const block = new AvroOutput()
  for (const item of items) write(block, item)
  file.long(items.length)
  file.bytes(block.written())
  file.fixed(syncMarker)
  return file.written()
}

/** Reads a file of `writeAvroFile`, whose schema the caller knows. Throws `MalformedBytesError`. */
export function readAvroFile<T>(bytes: Uint8Array, read: (input: AvroInput) => T): readonly T[] {
  const file = new AvroInput(bytes)
  if (!equalBytes(file.fixed(magic.length), magic))
    throw new MalformedBytesError('not an Avro file')
  readArray(file, () => [file.bytes(), file.bytes()])
  file.fixed(syncMarker.length)
  if (file.remaining === 0) return []
  const [length, block] = [file.int(), new AvroInput(file.bytes())]
  return Array.from({ length }, () => read(block))
}

export function writeArray<T>(
  output: AvroOutput,
  items: readonly T[],
  write: (item: T) => void,
): void {
  if (items.length > 0) output.long(items.length)
  for (const item of items) write(item)
  output.long(0)
}

export function readArray<T>(input: AvroInput, read: () => T): readonly T[] {
  const items: T[] = []
  for (let count; (count = input.blockCount()) > 0;) while (count-- > 0) items.push(read())
  return items
}

/** Selects the branch of an optional field, and returns whether its value follows. */
export function writePresence(output: AvroOutput, isPresent: boolean): boolean {
  output.int(Number(isPresent))
  return isPresent
}

export function readOptional<T>(input: AvroInput, read: () => T): T | undefined {
  return input.int() === 0 ? undefined : read()
}

export function avroRecord(name: string, fields: readonly unknown[]): unknown {
  return { type: 'record', name, fields }
}

/** Iceberg's readers match fields by ID. */
export function requiredField(id: number, name: string, type: unknown): unknown {
  return { name, type, 'field-id': id }
}

export function optionalField(id: number, name: string, type: unknown): unknown {
  return { name, type: ['null', type], default: null, 'field-id': id }
}
