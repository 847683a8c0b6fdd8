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
} from '../../../core/api/error-code.ts'
import { errorNumbers as kafkaNumbers } from '../../../core/wire/error-numbers.ts'
import { present } from '../../../base/assert.ts'
import {
  bytesSize,
  intSize,
  SizedMessage,
  type WireMessage,
  type ProtobufReader,
} from './protobuf.ts'
import { schemaErrorNumbers } from '../../../core/api/schema-errors.ts'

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

/** Encodes the error of a request or of one item. */
export function rejectionMessage(error: ItemError): WireMessage {
  const text = Buffer.from(error.message)
  const code = present(errorNumbers[error.code], error.code)
  const outcome = outcomeOf(error.code) === 'refused' ? 1 : 2
  const length = intSize(code) + intSize(outcome) + bytesSize(text.length)
  return new SizedMessage(length, (writer) => {
    writer.int(1, code)
    writer.int(2, outcome)
    writer.bytes(3, text)
  })
}

export function readRejection(reader: ProtobufReader): Rejection {
  let code = 0
  let message = ''
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) code = reader.int()
    else if (tag === 26) message = reader.text()
    else reader.skip(tag)
  }
  return reject(errorCodeOf(code), message)
}

export function readItemError(reader: ProtobufReader): ItemError {
  const { code, message } = readRejection(reader)
  return { code, message }
}
