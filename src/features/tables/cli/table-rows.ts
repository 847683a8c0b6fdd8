/** Turns the options of `sluice table erase` into the keys and offsets of the rows to erase. */
import { utf8 } from '../../../base/bytes.ts'
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { SluiceError } from '../../../client/errors.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseInteger } from '../../../app/operations/integers.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { present } from '../../../base/assert.ts'
import { recordSchemas } from '../../admin.ts'

export interface RowOptions {
  readonly key?: readonly string[]
  readonly keyHex?: readonly string[]
  readonly partition?: string
  readonly offsets?: string
}

interface Rows {
  readonly keys: readonly Uint8Array[]
  readonly offsets?: { readonly partition: number; readonly first: number; readonly last: number }
}

export function parseRows({ key = [], keyHex = [], partition, offsets }: RowOptions): Rows {
  const malformed = keyHex.find((hex) => !/^(?:[\da-f]{2})+$/i.test(hex))
  if (malformed !== undefined)
    throw new CommandError(
      'USAGE',
      `--key-hex takes pairs of hexadecimal digits, not '${malformed}'.`,
    )
  const keys = [...key.map((text) => utf8(text)), ...keyHex.map((hex) => Buffer.from(hex, 'hex'))]
  if (keys.length > 0 && partition === undefined && offsets === undefined) return { keys }
  if (keys.length > 0 || partition === undefined || offsets === undefined)
    throw new CommandError(
      'USAGE',
      'Specify the rows either with --key or --key-hex, or with --partition and --offsets.',
    )
  const [, first, last = first] = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(offsets) ?? []
  if (first === undefined || Number(first) > Number(last))
    throw new CommandError(
      'USAGE',
      `--offsets takes an offset or a range such as 100-199, not '${offsets}'.`,
    )
  return {
    keys,
    offsets: {
      partition: parseInteger(partition, { what: '--partition' }),
      first: Number(first),
      last: Number(last),
    },
  }
}

/** The bytes that the keys have in each version of the topic's key subject. A text can be JSON, or a string without quotes. */
export async function encodedKeys(
  client: Client,
  topic: string,
  texts: readonly string[],
): Promise<readonly Uint8Array[]> {
  if (texts.length === 0) return []
  const versions = await client.admin.schemas
    .list({ subject: subjectOf(topic, 'key'), withDeleted: true })
    .catch(ignoring('SUBJECT_NOT_FOUND', 'SCHEMA_REGISTRY_OFF'))
  if (versions === undefined) return []
  const records = await present(recordSchemas, 'the schemas feature').converterOf(client, {})
  const keys: Uint8Array[] = []
  for (const { id: schemaId } of versions)
    for (const json of texts.flatMap((text) => [text, JSON.stringify(text)])) {
      const key = await records.write({ schemaId, json }, 'key').catch(ignoring('INVALID_RECORD'))
      if (key !== undefined) keys.push(key)
    }
  return keys
}

function ignoring(...codes: readonly string[]): (cause: unknown) => undefined {
  return (cause) => {
    if (!(cause instanceof SluiceError) || !codes.includes(cause.code)) throw cause
  }
}
