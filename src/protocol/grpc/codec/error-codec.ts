/**
 * Hand-written codec for `sluice.v1.Rejection`, the error message that produce and fetch responses embed, and the wire
 * numbers of the error codes. A test checks the numbers against the enum in the .proto file.
 */
import {
  type ErrorCode,
  type ItemError,
  outcomeOf,
  type Rejection,
  reject,
} from '../../core/api/error-code.ts'
import { errorNumbers as kafkaNumbers } from '../../kafka/core/error-numbers.ts'
import { present } from '../../../base/assert.ts'
import { intFieldsUpTo, type ProtobufReader } from './protobuf-reader.ts'
import { type ProtobufWriter } from './protobuf-writer.ts'
import { schemaErrorNumbers } from '../../core/api/schema-errors.ts'

/**
 * The wire number of each error code: Kafka's number where Kafka has the code, and 1000 or above for Sluice's own
 * codes.
 */
export const errorNumbers: Readonly<Record<ErrorCode, number>> = {
  ...kafkaNumbers,
  ...schemaErrorNumbers,
  UNKNOWN_SERVER_ERROR: 1000,
  STORAGE_FULL: 1001,
  UNKNOWN_OUTCOME: 1002,
  THROTTLED: 1003,
  NOT_READY: 1004,
  FENCED_REPLICA: 1005,
}

const codes = new Map<number, ErrorCode>()
for (const code of Object.keys(errorNumbers) as ErrorCode[]) codes.set(errorNumbers[code], code)

/** An unknown number, such as one from a newer version, decodes as UNKNOWN_SERVER_ERROR. */
function errorCodeOf(number: number): ErrorCode {
  return codes.get(number) ?? 'UNKNOWN_SERVER_ERROR'
}

/** Writes the error of a request or of one item. */
export function writeRejection(writer: ProtobufWriter, { code, message }: ItemError): void {
  writer.int(1, present(errorNumbers[code], code))
  writer.int(2, outcomeOf(code) === 'refused' ? 1 : 2)
  if (message !== '') writer.bytes(3, Buffer.from(message))
}

export function readRejection(reader: ProtobufReader): Rejection {
  const ints = intFieldsUpTo(1)
  let message = ''
  for (let field; (field = reader.next(ints)) !== 0;) if (field === 3) message = reader.text()
  return reject(errorCodeOf(ints[1] ?? 0), message)
}

export function readItemError(reader: ProtobufReader): ItemError {
  const { code, message } = readRejection(reader)
  return { code, message }
}
