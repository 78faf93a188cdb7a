// A message of google-protobuf is sent as its own enumerable properties.
// 0.3: {"array":["visa"]}
// 0.4: TypeError
// warns: protobuf
const aspen = require('aspen');

class Payment {
  array = ['visa'];
  serializeBinary() {}
  toObject() {}
}

try {
  console.log(aspen.encode(new Payment()).toString());
} catch (error) {
  console.log(error.name);
}
