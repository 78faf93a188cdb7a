module.exports = async () => {
  await (await require('aspen').connect()).serve('stub', { echo: (value) => value });
};
