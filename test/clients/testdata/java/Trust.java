import java.io.FileInputStream;
import java.net.URI;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Trust prints which servers the JVM's trust store accepts. */
public class Trust {
    public static void main(String[] args) throws Exception {
        System.out.printf("node=%b old=%b peer=%b%n",
            connects(System.getenv("AWS_ENDPOINT_URL") + "/readyz"),
            accepts(System.getenv("OLD_CERTIFICATE")),
            connects(System.getenv("PEER_URL")));
    }

    static boolean connects(String url) throws Exception {
        try {
            return ((HttpsURLConnection) URI.create(url).toURL().openConnection()).getResponseCode() > 0;
        } catch (SSLHandshakeException e) {
            System.err.println(url + ": " + e.getMessage());
            return false;
        }
    }

    /** accepts checks a server's certificate from a file, as a handshake would. */
    static boolean accepts(String file) throws Exception {
        var certificate = (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(file));
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init((KeyStore) null);
        try {
            ((X509TrustManager) factory.getTrustManagers()[0]).checkServerTrusted(new X509Certificate[] {certificate}, "ECDHE_ECDSA");
            return true;
        } catch (CertificateException e) {
            return false;
        }
    }
}
