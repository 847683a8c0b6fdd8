/**
 * Runs the registry client named by argv[3], loaded from the working directory, against the registry at argv[2].
 * Decodes the hex records from stdin, and prints their values together with the records that the client encodes.
 */

const load = require('node:module').createRequire(`${process.cwd()}/`)
const task = JSON.parse(require('node:fs').readFileSync(0, 'utf8'))
const [url, name] = process.argv.slice(2)
const { value, schemas } = task
const given = (format) => Buffer.from(task.records[format], 'hex')

async function kafkajs() {
  const { SchemaRegistry } = load('@kafkajs/confluent-schema-registry')
  const registry = new SchemaRegistry({ host: url }, { PROTOBUF: { messageName: 'Order' } })
  const [read, written] = [{}, {}]
  for (const format of ['avro', 'json', 'protobuf']) {
    // This client cannot import Google's well-known types, and omits the message indexes when it encodes.
    const subject = format === 'protobuf' ? 'plain-value' : `${format}-value`
    const schema = format === 'protobuf' ? schemas.plain : schemas[format]
    const { id } = await registry.register({ type: format.toUpperCase(), schema }, { subject })
    written[format] = (await registry.encode(id, value)).toString('hex')
    const other = new SchemaRegistry({ host: url })
    read[format] = await other.decode(given(format === 'protobuf' ? 'plain' : format))
  }
  const wrong = {
    type: 'AVRO',
    schema: '{"type":"record","name":"Other","namespace":"a","fields":[]}',
  }
  const errorStatus = await registry
    .register(wrong, { subject: 'avro-value' })
    .catch((error) => error.status)
  return { read, written, errorStatus }
}

async function confluent() {
  const sr = load('@confluentinc/schemaregistry')
  const { create, createFileRegistry, fromBinary } = load('@bufbuild/protobuf')
  const wellKnown = load('@bufbuild/protobuf/wkt')
  const file = fromBinary(wellKnown.FileDescriptorProtoSchema, Buffer.from(task.descriptor, 'hex'))
  const Order = createFileRegistry(file, () => wellKnown.file_google_protobuf_timestamp).getMessage(
    'shop.Order',
  )
  const client = new sr.SchemaRegistryClient({ baseURLs: [url] })
  const side = sr.SerdeType.VALUE
  for (const format of ['avro', 'json'])
    await client.register(
      `${format}-value`,
      { schemaType: format.toUpperCase(), schema: schemas[format] },
      false,
    )
  const latest = { useLatestVersion: true }
  const protobuf = new sr.ProtobufSerializer(client, side, { autoRegisterSchemas: true })
  protobuf.registry.add(Order)
  const written = {
    avro: (await new sr.AvroSerializer(client, side, latest).serialize('avro', value)).toString(
      'hex',
    ),
    json: (await new sr.JsonSerializer(client, side, latest).serialize('json', value)).toString(
      'hex',
    ),
    protobuf: (await protobuf.serialize('protobuf', create(Order, value))).toString('hex'),
  }
  const other = new sr.SchemaRegistryClient({ baseURLs: [url] })
  const { item, count } = await new sr.ProtobufDeserializer(other, side, {}).deserialize(
    'protobuf',
    given('protobuf'),
  )
  const read = {
    avro: await new sr.AvroDeserializer(other, side, {}).deserialize('avro', given('avro')),
    json: await new sr.JsonDeserializer(other, side, {}).deserialize('json', given('json')),
    protobuf: { item, count },
  }
  const errorStatus = await client
    .register('avro-value', { schema: '"string"' }, false)
    .catch((error) => error.errorCode)
  return { read, written, errorStatus }
}

;({ kafkajs, confluent })[name]().then((result) => {
  process.stdout.write(JSON.stringify(result), () => process.exit(0))
})
