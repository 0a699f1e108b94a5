// Creates a topic, writes three records and reads them with a consumer group.

const { Kafka, logLevel } = require('kafkajs')

const [address = '127.0.0.1:9091'] = process.argv.slice(2)
const topic = `letters-${Date.now()}`
const kafka = new Kafka({ brokers: [address], logLevel: logLevel.ERROR })

async function create() {
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] })
  await admin.disconnect()
}

async function write() {
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  const messages = ['Tromsø', 'Bodø', 'Narvik'].map((city) => ({
    key: city,
    value: `a letter from ${city}`,
  }))
  // Returns when all in-sync replicas have the records.
  const stored = await producer.send({ topic, messages })
  for (const { partition, baseOffset } of stored) {
    console.log(`stored letters in partition ${partition} from offset ${baseOffset}`)
  }
  await producer.disconnect()
  return messages.length
}

async function read(count) {
  const consumer = kafka.consumer({ groupId: `readers-of-${topic}` })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await new Promise((resolve, reject) => {
    setTimeout(() => reject(new Error(`${count} records did not come`)), 30_000).unref()
    consumer.run({
      eachMessage: async ({ partition, message }) => {
        console.log(`read ${message.value} from partition ${partition}`)
        count -= 1
        if (count === 0) resolve()
      },
    })
  })
  await consumer.disconnect()
}

async function main() {
  await create()
  await read(await write())
}

main().catch((error) => {
  console.error(error.message)
  process.exit(1)
})
