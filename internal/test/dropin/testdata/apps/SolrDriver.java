import java.nio.file.Path;
import org.apache.solr.client.solrj.SolrQuery;
import org.apache.solr.client.solrj.request.CollectionAdminRequest;
import org.apache.solr.common.SolrInputDocument;
import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/** Runs a SolrCloud node and its client. See runApp for the protocol. */
final class SolrDriver {
  public static void main(String[] args) {
    Driver.haltAfter(SolrDriver::run);
  }

  private static void run() throws Exception {
    Path home = Path.of("solr").toAbsolutePath();
    var config = JettyConfig.builder().setPort(Integer.getInteger("hostPort")).build();
    var node = new JettySolrRunner(home.toString(), config);
    node.start();
    var zookeeper = node.getCoreContainer().getZkController().getZkClient();
    zookeeper.upConfig(home.resolve("conf"), "conf");
    var client = node.newClient();
    for (int round = 0; System.in.read() >= 0; round++) {
      String collection = "round" + round;
      CollectionAdminRequest.createCollection(collection, "conf", 2, 1).process(client);
      client.add(collection, new SolrInputDocument("id", "document"));
      client.commit(collection);
      for (int i = 0; i <= round; i++) {
        if (client.query("round" + i, new SolrQuery("*:*")).getResults().getNumFound() != 1) {
          throw new AssertionError("lost the document of round " + i);
        }
      }
      System.out.println("verified");
    }
  }
}
