/**
 * The schema checker: parses, canonicalizes and compares schemas for the registry. It is one pure function from plain
 * data to plain data, which a node runs in a worker thread (`features/schemas/ports.ts`) so that a complex schema
 * cannot block the event loop.
 */
import { unreachable } from '../../../base/assert.ts'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { type SchemaType } from './api/schemas.ts'
import { avroIncompatibilities } from './avro/compatibility.ts'
import { avroForms } from './avro/forms.ts'
import { parseAvro, parseAvroJson } from './avro/parse.ts'
import { StepBudget, SchemaError } from '../../../base/step-budget.ts'
import { type Incompatibility, type Format } from './format.ts'
import { bundleOf } from './json/bundle.ts'
import { jsonIncompatibilities } from './json/compatibility.ts'
import { jsonForms, parseJsonSchema } from './json/parse.ts'
import { parseJson, printJson } from '../../../base/json-value.ts'
import { protoIncompatibilities } from './protobuf/compatibility.ts'
import { linkProto } from './protobuf/link.ts'
import { protoForms } from './protobuf/print.ts'
import { protoText } from './protobuf/read-descriptor.ts'
import { descriptorsOf } from './protobuf/write-descriptor.ts'
import {
  type EarlierVersion,
  type CheckRequest,
  type TypedSource,
  type CheckResult,
} from './check-request.ts'

/** Maximum number of incompatibilities in one result. */
const problemCountMax = 20

/** Rejects an invalid schema with INVALID_SCHEMA. Throws only if there is a bug. */
export function checkSchema(request: CheckRequest): Outcome<CheckResult> {
  try {
    return { ok: true, value: { forms: [], texts: [], problems: [], ...execute(request) } }
  } catch (cause) {
    if (!(cause instanceof SchemaError)) throw cause
    const typeSuffix = 'schema' in request ? `${request.schema.type} ` : ''
    return reject('INVALID_SCHEMA', `The ${typeSuffix}schema is invalid: ${cause.message}.`)
  }
}

function execute(request: CheckRequest): Partial<CheckResult> {
  switch (request.type) {
    case 'identify': {
      const { schema } = request
      const text = formats[schema.type].stored(schema.text, request.normalize)
      return { texts: [text], forms: [formats[schema.type].forms(text)] }
    }
    case 'forms':
      return { forms: request.stored.map(storedForms) }
    case 'compare':
      return { problems: formats[request.schema.type].problems(request.schema, request.earlier) }
    case 'descriptors': {
      const { schema } = request
      const imports = schema.imports.map(({ name, text }) => ({ name, text: protoText(text) }))
      const files = descriptorsOf({ text: protoText(schema.text), imports }, request.name)
      return { texts: files.map((bytes) => bytes.toBase64()) }
    }
    default:
      return unreachable(request)
  }
}

/** A stored schema that cannot be parsed is equal only to the identical text. */
function storedForms({ type, text }: Omit<TypedSource, 'imports'>): CheckResult['forms'][number] {
  try {
    return formats[type].forms(formats[type].stored(text))
  } catch (cause) {
    if (!(cause instanceof SchemaError)) throw cause
    return { plain: text, normal: text }
  }
}

interface FormatChecker extends Pick<Format<unknown>, 'stored' | 'forms'> {
  readonly problems: (schema: TypedSource, earlier: readonly EarlierVersion[]) => readonly string[]
}

const compact = (text: string): string => printJson(parseJson(text))

const formats: Readonly<Record<SchemaType, FormatChecker>> = {
  AVRO: checkerFor({
    stored: (text) => printJson(parseAvroJson(text)),
    forms: avroForms,
    parse: parseAvro,
    incompatibilities: avroIncompatibilities,
  }),
  JSON: checkerFor({
    stored: compact,
    forms: jsonForms,
    parse: (source, options) => {
      const document = parseJsonSchema(source, options)
      // Bundling rejects what no validator could run.
      if (options.isNew) bundleOf(document)
      return document
    },
    incompatibilities: jsonIncompatibilities,
  }),
  PROTOBUF: checkerFor({
    stored: protoText,
    forms: protoForms,
    // Another registry may have stored a descriptor instead of .proto text.
    parse: ({ text, imports }, options) => {
      const texts = imports.map((one) => ({ name: one.name, text: protoText(one.text) }))
      return linkProto({ text: protoText(text), imports: texts }, options)
    },
    incompatibilities: protoIncompatibilities,
  }),
}

function checkerFor<S>({ stored, forms, parse, incompatibilities }: Format<S>): FormatChecker {
  const problems: FormatChecker['problems'] = (schema, earlier) => {
    const newSchema = parse(schema, { budget: new StepBudget(), isNew: true })
    const against = ({
      version,
      source,
      checksBackward,
      checksForward,
    }: EarlierVersion): readonly string[] => {
      if (source.type !== schema.type)
        return [`Version ${version} is ${source.type}, not ${schema.type}.`]
      const budget = new StepBudget()
      const oldSchema = parse(source, { budget, isNew: false })
      const backward = checksBackward
        ? incompatibilities({ reader: newSchema, writer: oldSchema }, budget)
        : []
      const forward = checksForward
        ? incompatibilities({ reader: oldSchema, writer: newSchema }, budget)
        : []
      return [
        ...backward.map((one) =>
          formatIncompatibility('the new schema', `version ${version}`, one),
        ),
        ...forward.map((one) => formatIncompatibility(`version ${version}`, 'the new schema', one)),
      ]
    }
    const all = earlier.flatMap((one) => {
      try {
        return against(one)
      } catch (cause) {
        if (!(cause instanceof SchemaError)) throw cause
        return [`Cannot determine compatibility with version ${one.version}: ${cause.message}.`]
      }
    })
    return [...new Set(all)].slice(0, problemCountMax)
  }
  return { stored, forms, problems }
}

function formatIncompatibility(
  reader: string,
  writer: string,
  { path, reason, isUndetermined }: Incompatibility,
): string {
  const field = `${path === '' ? 'the value' : path.replace(/^\./, '')} ${reason}`
  if (isUndetermined === true)
    return `Cannot determine whether ${reader} can read records of ${writer}: ${field}.`
  return `${reader.charAt(0).toUpperCase()}${reader.slice(1)} cannot read records of ${writer}: ${field}.`
}
