import java.io.*;
import java.util.*;
import javax.security.auth.x500.X500Principal;

/** Reads DER names in hex, a line each, and writes what Java calls them: "java Names.java <names.hex >names.golden". */
public class Names {
    public static void main(String[] args) throws IOException {
        var in = new BufferedReader(new InputStreamReader(System.in));
        var out = new PrintStream(System.out, true, "UTF-8");
        for (String line; (line = in.readLine()) != null; )
            out.println(line + " " + new X500Principal(HexFormat.of().parseHex(line)).getName());
    }
}
