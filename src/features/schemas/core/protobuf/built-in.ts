/**
 * The .proto files that are built into every Confluent-compatible registry. Clients import them without registering
 * them. The Protobuf library has those under `google/protobuf`, and the others are declared here.
 */

/** Whether clients treat a file as built in. They decide by its directory alone. */
export function isBuiltIn(path: string): boolean {
  return /^(google\/(protobuf|type)|confluent)\//.test(path)
}

/** Whether the types of a built-in file are known. */
export function isKnownBuiltIn(path: string): boolean {
  return wellKnownFiles.has(path) || builtInTexts.has(path)
}

const wellKnown = (name: string, messages: string, enums = '') =>
  [
    `google/protobuf/${name}.proto`,
    { messages: messages.match(/\S+/g) ?? [], enums: enums.match(/\S+/g) ?? [] },
  ] as const

/** The types of the package `google.protobuf`, by file. */
export const wellKnownFiles: ReadonlyMap<
  string,
  Record<'messages' | 'enums', readonly string[]>
> = new Map([
  wellKnown('any', 'Any'),
  wellKnown('api', 'Api Method Mixin'),
  wellKnown('duration', 'Duration'),
  wellKnown('empty', 'Empty'),
  wellKnown('field_mask', 'FieldMask'),
  wellKnown('source_context', 'SourceContext'),
  wellKnown('struct', 'Struct Value ListValue', 'NullValue'),
  wellKnown('timestamp', 'Timestamp'),
  wellKnown('type', 'Type Field Enum EnumValue Option', 'Syntax Field.Kind Field.Cardinality'),
  wellKnown(
    'wrappers',
    `DoubleValue FloatValue Int64Value UInt64Value Int32Value UInt32Value BoolValue StringValue
       BytesValue`,
  ),
  wellKnown(
    'descriptor',
    `FileDescriptorSet FileDescriptorProto DescriptorProto FieldDescriptorProto OneofDescriptorProto
       EnumDescriptorProto EnumValueDescriptorProto ServiceDescriptorProto MethodDescriptorProto FileOptions
       MessageOptions FieldOptions OneofOptions EnumOptions EnumValueOptions ServiceOptions MethodOptions
       ExtensionRangeOptions UninterpretedOption FeatureSet FeatureSetDefaults SourceCodeInfo GeneratedCodeInfo`,
    'Edition FieldDescriptorProto.Type FieldDescriptorProto.Label',
  ),
])

/** Declares a message whose fields are numbered from 1. */
function message(name: string, ...fields: readonly string[]): string {
  return `message ${name} { ${fields.map((field, at) => `${field} = ${at + 1};`).join(' ')} }`
}

/** Declares an enum whose values are numbered from 0. */
function enumeration(name: string, values: string): string {
  const lines = values.split(/\s+/).map((value, at) => `${value} = ${at};`)
  return `enum ${name} { ${lines.join(' ')} }`
}

const all = (type: string, names: string): string[] =>
  names.split(/\s+/).map((name) => `${type} ${name}`)

const declarations: Readonly<Record<string, string>> = {
  'google/type/calendar_period': enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR',
  ),
  'google/type/color': message(
    'Color',
    ...all('float', 'red green blue'),
    'google.protobuf.FloatValue alpha',
  ),
  'google/type/date': message('Date', ...all('int32', 'year month day')),
  'google/type/datetime': `message DateTime {
      int32 year = 1; int32 month = 2; int32 day = 3;
      int32 hours = 4; int32 minutes = 5; int32 seconds = 6; int32 nanos = 7;
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    } ${message('TimeZone', ...all('string', 'id version'))}`,
  'google/type/dayofweek': enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY',
  ),
  'google/type/decimal': message('Decimal', 'string value'),
  'google/type/expr': message('Expr', ...all('string', 'expression title description location')),
  'google/type/fraction': message('Fraction', ...all('int64', 'numerator denominator')),
  'google/type/interval': message(
    'Interval',
    ...all('google.protobuf.Timestamp', 'start_time end_time'),
  ),
  'google/type/latlng': message('LatLng', ...all('double', 'latitude longitude')),
  'google/type/localized_text': message('LocalizedText', ...all('string', 'text language_code')),
  'google/type/money': message('Money', 'string currency_code', 'int64 units', 'int32 nanos'),
  'google/type/month': enumeration(
    'Month',
    `MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER
     DECEMBER`,
  ),
  'google/type/phone_number': `message PhoneNumber {
      ${message('ShortCode', ...all('string', 'region_code number'))}
      oneof kind { string e164_number = 1; ShortCode short_code = 2; }
      string extension = 3;
    }`,
  'google/type/postal_address': message(
    'PostalAddress',
    'int32 revision',
    ...all('string', 'region_code language_code postal_code sorting_code administrative_area'),
    ...all('string', 'locality sublocality'),
    ...all('repeated string', 'address_lines recipients'),
    'string organization',
  ),
  'google/type/quaternion': message('Quaternion', ...all('double', 'x y z w')),
  'google/type/timeofday': message('TimeOfDay', ...all('int32', 'hours minutes seconds nanos')),
  'confluent/meta': [
    message(
      'Meta',
      'string doc',
      'map<string, string> params',
      'repeated string tags',
      'repeated Rule rules',
    ),
    message('Rule', ...all('string', 'name doc expr sql')),
  ].join(' '),
  'confluent/type/decimal': message('Decimal', 'bytes value', 'uint32 precision', 'int32 scale'),
  'confluent/type/variant': message('Variant', ...all('bytes', 'metadata value')),
  // Some clients import the decimal type under this path.
  'confluent/types/decimal': 'import public "confluent/type/decimal.proto";',
}

/** The text of each built-in file outside `google/protobuf`, by path. A file's package is its directory. */
export const builtInTexts: ReadonlyMap<string, string> = new Map(
  Object.entries(declarations).map(([name, body]) => [
    `${name}.proto`,
    `syntax = "proto3"; package ${name.split('/').slice(0, -1).join('.')}; ${body}`,
  ]),
)
