/**
 * Converts between Avro binary and JSON for the CLI and the console. The input is untrusted and can be decoded inside a
 * broker, so no code is generated from a schema and every step is charged to a budget.
 *
 * A long keeps all its digits. Bytes are a string of the code points 0 to 255, as in Avro's JSON encoding. A union is
 * printed as its bare value if that resolves to the same branch, and otherwise as `{"BRANCH": value}`. Both forms are
 * accepted as input.
 */
import { isBytes } from '../../../../base/builtin-types.ts'
import { isObject, type Json, JsonNumber } from '../../../../base/json-value.ts'
import { stepsOfName } from '../limits.ts'
import { SchemaError, StepBudget } from '../../../../base/step-budget.ts'
import { AvroInput, AvroOutput, hasLengthPrefix } from './binary.ts'
import { avroDecoder, avroPartDecoder, type Decoder, type DecoderModel } from './decoder.ts'
import {
  jsonEncoder,
  type JsonForm,
  jsonMismatchError,
  looksLikeNumber,
  realText,
} from './json-encoder.ts'
import { isDecimal, logicalText } from './logical-types.ts'
import { type AvroType, type AvroUnion, branchName, type Datum } from './types.ts'

/** Both functions throw `SchemaError` with the path of the invalid field. */
export interface AvroJson {
  /** `rawDecimals` is set if the bytes of a decimal look like a number. `write` then needs it too. */
  readonly read: (
    bytes: Uint8Array,
    budget?: StepBudget,
  ) => { readonly json: Json; readonly rawDecimals: boolean }
  /** The next call may overwrite the result. */
  readonly write: (json: Json, rawDecimals?: boolean) => Uint8Array
}

/** The first and the largest size of the buffer that `write` reuses. */
const [blockBytes, keptBytesMax] = [256, 65_536]

/** With `logicalTypes`, a decimal is a number, and a date, time, timestamp or UUID is a string. */
export function avroJson(schema: AvroType, logicalTypes: boolean): AvroJson {
  const form = logicalTypes ? 'logical' : 'underlying'
  const seen = { rawDecimals: false }
  const decode = avroDecoder(schema, schema, modelOf(form, seen))
  let block: Uint8Array = new Uint8Array(blockBytes)
  return {
    read: (bytes, budget = new StepBudget()) => {
      seen.rawDecimals = false
      // `write` adds the prefix, so decoding such a value would let a dump and reload change it.
      if (schema.type === 'bytes' && !hasLengthPrefix(bytes))
        throw new SchemaError(
          'the value has no length prefix, as Confluent’s serializers write "bytes": it is the bytes after the 5-byte header',
        )
      const json = decode(new AvroInput(bytes, 0, budget)) as Json
      return { json, rawDecimals: seen.rawDecimals }
    },
    write: (json, rawDecimals = false) => {
      const output = new AvroOutput(new StepBudget())
      output.block = block
      const mismatch = jsonEncoder(schema, rawDecimals ? 'raw' : form)(json, output)
      if (mismatch !== undefined) throw jsonMismatchError(mismatch, rawDecimals ? 'raw' : form)
      if (output.block.length <= keptBytesMax) block = output.block
      return output.written()
    },
  }
}

/** Reads one value from within a record as JSON, with logical types. */
export function avroJsonPart(type: AvroType): (input: AvroInput) => Json {
  const decode = avroPartDecoder(type, modelOf('logical', { rawDecimals: false }))
  return (input) => decode(input) as Json
}

function modelOf(form: JsonForm, seen: { rawDecimals: boolean }): DecoderModel {
  const branchNames = new Map<AvroUnion, ReadonlySet<string>>()
  return {
    logicalTypes: form === 'logical',
    scalar: (type, decodeDatum) => (input) => {
      if (form === 'logical' && type.logical !== undefined) {
        const text = charged(logicalText(type.logical, decodeDatum(input)), input)
        return isDecimal(type) ? new JsonNumber(text) : text
      }
      const json = jsonOf(type, decodeDatum(input))
      if (typeof json !== 'string') return json
      if (isDecimal(type) && looksLikeNumber(json)) seen.rawDecimals = true
      return type.type === 'enum' ? charged(json, input) : json
    },
    record: (_, steps) => (input) => {
      const fields = new Map<string, unknown>()
      for (const { name = '', decode } of steps) fields.set(charged(name, input), decode(input))
      return fields
    },
    branch: (type, branch, decode) => {
      const names = branchNames.get(type) ?? new Set(type.branches.map(branchName))
      branchNames.set(type, names)
      return branchDecoder(decode, { type, branch, names, form })
    },
    mapOf: (entries) => new Map(entries),
    guard: (decode) => (input) =>
      input.budget === undefined
        ? decode(input)
        : input.budget.descendInto(decode, input, undefined),
  }
}

/** Charges for text that is longer than the bytes from which it was decoded. */
function charged(text: string, { budget }: AvroInput): string {
  budget?.spend(stepsOfName(text))
  return text
}

function jsonOf(type: AvroType, datum: Datum): Json {
  if (typeof datum === 'bigint') return new JsonNumber(String(datum))
  if (typeof datum === 'number')
    return Number.isFinite(datum) ? new JsonNumber(realText(type, datum)) : String(datum)
  if (typeof datum === 'string') return datum
  if (isBytes(datum)) return Array.from(datum, (byte) => String.fromCharCode(byte)).join('')
  return typeof datum === 'object' ? null : datum
}

interface Branch {
  readonly type: AvroUnion
  readonly branch: AvroType
  readonly names: ReadonlySet<string>
  readonly form: JsonForm
}

function branchDecoder(decode: Decoder, { type, branch, names, form }: Branch): Decoder {
  const matchesEarlierBranch = (json: Json, budget: StepBudget | undefined): boolean => {
    for (const earlier of type.branches) {
      if (earlier === branch) break
      if (earlier.type === 'null') continue
      const mismatch = jsonEncoder(earlier, form)(json, new AvroOutput(budget))
      if (mismatch === undefined || mismatch.isFinal === true) return true
    }
    return false
  }
  return (input) => {
    const json = decode(input) as Json
    const [key] = isObject(json) && json.size === 1 ? json.keys() : []
    const isBare =
      (key === undefined || !names.has(key)) && !matchesEarlierBranch(json, input.budget)
    return isBare ? json : new Map([[charged(branchName(branch), input), json]])
  }
}
