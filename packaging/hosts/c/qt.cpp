// Uses Qt's keywords and aspen's names that are macros. The test chooses the order of the headers with
// -include.
#include <aspen.hpp>
#include <iostream>

#if __has_include(<QtCore>)
#include <QtCore>

int main(int count, char** words) {
  QCoreApplication application(count, words);
  const aspen::Node node = aspen::open("data").get();
  const aspen::Bus bus = node.bus_open("clicks").get();
  QStringListModel model;
  QObject::connect(&model, &QStringListModel::layoutChanged, &application, [&] {
    foreach (const QString& event, QStringList({"1", "2"})) bus.emit_events({event.toStdString()}).get();
    bus.flush().get();
    QCoreApplication::quit();
  });
  const aspen::Server server = node.serve("window", {{"click", [&](const std::string&) {
                                                        emit model.layoutChanged();
                                                        throw aspen::BadRequestError("no");
                                                      }}});
  const auto call = node.rpc_call("window.click", "");
  QCoreApplication::exec();
  for (const aspen::BusEvent& event : bus.poll().get()) std::cout << event.data;
  std::cout << ' ' << call.result().error().name() << '\n';
}
#endif
