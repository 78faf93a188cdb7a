import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.util.concurrent.Executors;
import java.util.jar.JarFile;

/** Answers with its version. The answer to /slow comes in two parts. */
public final class Till {
  private static String version;

  static int total(int price, int count) {
    return price * count;
  }

  private static void answer(HttpExchange exchange) throws IOException {
    exchange.sendResponseHeaders(200, 0);
    try (OutputStream body = exchange.getResponseBody()) {
      body.write((version + "\n").getBytes());
      body.flush();
      if (exchange.getRequestURI().getPath().equals("/slow")) Thread.sleep(1000);
      body.write("end\n".getBytes());
    } catch (InterruptedException error) {
      throw new IOException(error);
    }
  }

  public static void main(String[] arguments) throws IOException {
    try (JarFile jar = new JarFile(System.getProperty("java.class.path"))) {
      version = jar.getManifest().getMainAttributes().getValue("Implementation-Version");
    }
    int port = Integer.parseInt(System.getenv("PORT"));
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
    server.createContext("/", Till::answer);
    server.setExecutor(Executors.newCachedThreadPool());
    Runtime.getRuntime().addShutdownHook(new Thread(() -> server.stop(10)));
    server.start();
  }
}
